<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>zankv</groupId>
  <artifactId>rocksdb</artifactId>
  <version>1</version>
  <description>The RocksDB project's own release library, for every Linux; libraries.sha256 has its digests.</description>
  <dependencies>
    <!-- The version of RocksDB that the grocksdb of go.mod is made for. -->
    <dependency>
      <groupId>org.rocksdb</groupId>
      <artifactId>rocksdbjni</artifactId>
      <version>10.10.1</version>
      <classifier>linux64</classifier>
    </dependency>
  </dependencies>
</project>
