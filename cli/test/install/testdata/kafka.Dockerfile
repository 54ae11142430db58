# A real broker that reads its settings from KAFKA_ variables, as Kafka's own image does. The context has its jars.
FROM debian:12
RUN apt-get update && apt-get install -y --no-install-recommends default-jre-headless
COPY *.jar /kafka/
ENV CLASSPATH=/kafka/* JAVA_TOOL_OPTIONS="-Xmx512m -XX:TieredStopAtLevel=1"
CMD env | sed -nE '/^KAFKA_/ { s/^KAFKA_([^=]*)/\L\1/; :dots; s/^([^=]*)_/\1./; t dots; p }' > /settings \
 && java kafka.tools.StorageTool format --ignore-formatted --cluster-id emFua3YtdGVzdC1rYWZrYQ --config /settings \
 && exec java kafka.Kafka /settings
