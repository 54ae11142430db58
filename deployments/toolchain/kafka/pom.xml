<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>zankv</groupId>
  <artifactId>kafka</artifactId>
  <version>1</version>
  <description>The Kafka broker that the tests of the sink run; what it needs is in jars.sha256.</description>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>4.1.0</version>
    </dependency>
    <!-- What it logs through; the version that it compiles against. -->
    <dependency>
      <groupId>org.apache.logging.log4j</groupId>
      <artifactId>log4j-slf4j-impl</artifactId>
      <version>2.24.3</version>
    </dependency>
  </dependencies>
</project>
