import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.function.UnaryOperator;

/**
 * Folds the change stream of ZanKV into a map, and prints what each key holds. It needs Jackson:
 *
 *   zankv-cdc tail | java -cp 'PATH/TO/JACKSON/*' Fold.java
 *
 * Strings may hold any bytes. Here each char of a String is one byte.
 */
@SuppressWarnings("unchecked")
public class Fold {
  static final ObjectMapper JSON = new ObjectMapper();

  /** What a key holds: a String, a byte[] (bitmap), a List, or a Map of fields, members or entries; and when fields expire. */
  record Key(String type, long expireAt, Object value, Map<String, Long> fieldsExpireAt) {}

  /** The keys of one partition. Its lines come in order. */
  static class Partition {
    final Map<String, Key> keys = new TreeMap<>();
    long index = 0, seq = -1; // of the last change
    String history = "";

    void apply(JsonNode line) {
      String op = line.get("op").asText();
      long at = Long.parseLong(line.get("position").asText().split("-")[1]), number = line.path("seq").asLong();
      if (line.has("takes_over")) { // another cluster continues the stream, with positions of its own
        history = "";
        index = 0;
        seq = -1;
      }
      String own = line.path("history").asText(history);
      if (!op.equals("snapshot-begin") && !history.isEmpty() && !own.equals(history))
        throw new IllegalStateException("the partition was made anew, and no snapshot precedes " + line.get("position"));
      history = own;
      if (op.equals("snapshot-begin")) { // the whole state follows
        keys.clear();
        index = at;
        seq = Long.MAX_VALUE;
      } else if (line.has("snapshot")) {
        change(op, line);
      } else if (!op.equals("heartbeat") && !op.equals("snapshot-end") && (at > index || at == index && number > seq)) {
        index = at; // else it came before
        seq = number;
        if (!op.equals("filtered")) change(op, line);
      }
    }

    void change(String op, JsonNode line) {
      UnaryOperator<String> plain = s -> new String(s.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
      UnaryOperator<String> text = line.has("enc") ? Fold::decoded : plain, keyText = line.path("enc").asText().equals("base64") ? text : plain;
      if (op.equals("range")) {
        String start = text.apply(line.get("start").asText()), end = text.apply(line.get("end").asText());
        keys.keySet().removeIf(k -> k.compareTo(start) >= 0 && (end.isEmpty() || k.compareTo(end) < 0));
        return;
      }
      String name = keyText.apply(line.get("key").asText()), type = line.get("type").asText();
      long expireAt = line.path("expire_at").asLong();
      Key key = keys.get(name);
      switch (op) {
        case "del", "expire" -> keys.remove(name);
        case "expireat", "persist" -> keys.computeIfPresent(name, (k, old) -> new Key(old.type, expireAt, old.value, old.fieldsExpireAt));
        case "set", "setvalue" -> keys.put(name, new Key(type, expireAt, text.apply(line.get("value").asText()), Map.of()));
        default -> {
          // Another expiry tells that the key had expired, and is made anew.
          boolean anew = key == null || line.has("whole") || !key.type.equals(type) || key.expireAt != expireAt;
          Object value = elements(op, line, text, anew ? empty(type) : key.value);
          keys.put(name, new Key(type, expireAt, value, fieldExpiries(line, text, anew ? new TreeMap<>() : key.fieldsExpireAt)));
          if (value instanceof Map<?, ?> m && m.isEmpty() || value instanceof List<?> l && l.isEmpty()) keys.remove(name);
        }
      }
    }
  }

  static Object empty(String type) {
    return switch (type) {
      case "list" -> new ArrayList<String>();
      case "bitmap" -> new byte[0];
      default -> new TreeMap<String, Object>();
    };
  }

  /** Applies a change of a collection's elements, and returns the value. */
  static Object elements(String op, JsonNode line, UnaryOperator<String> text, Object value) {
    if (op.equals("setbits")) return bits(line, (byte[]) value);
    List<String> items = new ArrayList<>();
    line.path("items").forEach(i -> items.add(text.apply(i.asText())));
    JsonNode indexes = line.path("indexes");
    int count = line.path("count").asInt();
    List<String> list = value instanceof List<?> ? (List<String>) value : null;
    Map<String, Object> map = value instanceof Map<?, ?> ? (Map<String, Object>) value : null;
    switch (op) {
      case "hset" -> line.get("fields").properties().forEach(f -> map.put(text.apply(f.getKey()), text.apply(f.getValue().asText())));
      case "zadd" -> line.get("scores").properties().forEach(f -> map.put(text.apply(f.getKey()), f.getValue().asText()));
      case "sadd" -> line.get("members").forEach(m -> map.put(text.apply(m.asText()), true));
      case "hdel" -> line.get("fields").forEach(f -> map.remove(text.apply(f.asText())));
      case "srem", "zrem" -> line.get("members").forEach(m -> map.remove(text.apply(m.asText())));
      case "rpush" -> list.addAll(items);
      case "lpush" -> items.forEach(i -> list.add(0, i));
      case "lpop" -> list.subList(0, count).clear();
      case "rpop" -> list.subList(list.size() - count, list.size()).clear();
      case "lset" -> { for (int i = 0; i < items.size(); i++) list.set(indexes.get(i).asInt(), items.get(i)); }
      case "linsert" -> list.add(indexes.get(0).asInt(), items.get(0));
      case "lrem" -> { for (int i = indexes.size() - 1; i >= 0; i--) list.remove(indexes.get(i).asInt()); }
      case "xset" -> line.get("entries").properties().forEach(e -> {
        List<String> fields = new ArrayList<>();
        e.getValue().forEach(f -> fields.add(text.apply(f.asText())));
        if (fields.isEmpty()) map.remove(text.apply(e.getKey())); else map.put(text.apply(e.getKey()), fields);
      });
      default -> throw new IllegalArgumentException("op " + op + " is of a later version");
    }
    return value;
  }

  /** Applies what a change of a hash says of its fields' expiries, and returns them. */
  static Map<String, Long> fieldExpiries(JsonNode line, UnaryOperator<String> text, Map<String, Long> all) {
    JsonNode fields = line.path("fields"); // an object, or a list of removed ones
    fields.fieldNames().forEachRemaining(f -> all.remove(text.apply(f)));
    if (fields.isArray()) fields.forEach(f -> all.remove(text.apply(f.asText())));
    line.path("fields_expire_at").properties().forEach(f -> all.put(text.apply(f.getKey()), f.getValue().asLong()));
    return all;
  }

  /** Writes segments of 512 bytes, which come without the zeros at their ends. */
  static byte[] bits(JsonNode line, byte[] old) {
    byte[] value = Arrays.copyOf(old, line.get("length").asInt());
    line.get("segments").properties().forEach(s -> {
      int at = 512 * Integer.parseInt(s.getKey()), end = Math.min(at + 512, value.length);
      byte[] segment = Arrays.copyOf(Base64.getDecoder().decode(s.getValue().asText()), end - at);
      System.arraycopy(segment, 0, value, at, segment.length);
    });
    return value;
  }

  static String decoded(String s) {
    return new String(Base64.getDecoder().decode(s), StandardCharsets.ISO_8859_1);
  }

  /** Returns a key as a record of state, as the manual describes it. */
  static Map<String, Object> record(String name, Key key) throws IOException {
    String type = key.type;
    Object value = key.value;
    switch (type) {
      case "bitmap" -> { type = "string"; value = new String((byte[]) value, StandardCharsets.ISO_8859_1); }
      case "set" -> value = new ArrayList<>(((Map<?, ?>) value).keySet());
      case "json" -> value = JSON.readTree(((String) value).getBytes(StandardCharsets.ISO_8859_1));
      // a stream without its beginning and its consumer groups
      case "stream" -> { value = new TreeMap<>((Map<?, ?>) value); ((Map<String, ?>) value).keySet().removeIf(id -> id.equals("0-0") || !Character.isDigit(id.charAt(0))); }
      default -> {}
    }
    Map<String, Object> out = new LinkedHashMap<>();
    out.put("key", isText(name) ? utf8(name) : base64(name));
    if (!isText(name)) out.put("key_encoding", "base64");
    boolean plain = type.equals("json") || isText(value.toString());
    if (!plain) out.put("encoding", "base64");
    out.put("type", type);
    out.put("value", type.equals("json") ? value : shown(value, type, plain ? Fold::utf8 : Fold::base64));
    if (key.expireAt != 0) out.put("expire_at", key.expireAt);
    Map<String, Long> fields = new TreeMap<>();
    key.fieldsExpireAt.forEach((f, at) -> fields.put(plain ? utf8(f) : base64(f), at));
    if (!fields.isEmpty()) out.put("fields_expire_at", fields);
    return out;
  }

  static Object shown(Object value, String type, UnaryOperator<String> text) {
    if (value instanceof String s) return text.apply(s);
    if (value instanceof List<?> l) return l.stream().map(i -> text.apply((String) i)).toList();
    Map<String, Object> all = new LinkedHashMap<>();
    ((Map<?, ?>) value).forEach((k, v) -> all.put(type.equals("stream") ? (String) k : text.apply((String) k), type.equals("zset") ? score((String) v) : shown(v, type, text)));
    return all;
  }

  static Object score(String s) { return s.endsWith("inf") ? s : (Object) Double.valueOf(s); }

  static String utf8(String s) { return new String(s.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8); }

  static String base64(String s) { return Base64.getEncoder().encodeToString(s.getBytes(StandardCharsets.ISO_8859_1)); }

  static boolean isText(String s) {
    return Arrays.equals(utf8(s).getBytes(StandardCharsets.UTF_8), s.getBytes(StandardCharsets.ISO_8859_1));
  }

  public static void main(String[] args) throws IOException {
    Map<String, Map<Integer, Partition>> namespaces = new TreeMap<>(); // each database is one
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String text = in.readLine(); text != null; text = in.readLine()) {
      if (text.isBlank()) continue; // a topic has records without a value
      JsonNode line = JSON.readTree(text);
      namespaces.computeIfAbsent(line.get("namespace").asText(), n -> new TreeMap<>())
          .computeIfAbsent(line.get("partition").asInt(), n -> new Partition()).apply(line);
    }
    PrintStream out = new PrintStream(new BufferedOutputStream(System.out), false, StandardCharsets.UTF_8);
    for (var namespace : namespaces.entrySet())
      for (Partition p : namespace.getValue().values())
        for (Map.Entry<String, Key> e : p.keys.entrySet()) {
          Map<String, Object> record = record(e.getKey(), e.getValue());
          if (namespaces.size() > 1) record.put("namespace", namespace.getKey());
          out.println(JSON.writeValueAsString(record));
        }
    out.flush();
  }
}
