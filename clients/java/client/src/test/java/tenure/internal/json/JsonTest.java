package tenure.internal.json;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class JsonTest {
  private static final ObjectMapper JACKSON =
      new ObjectMapper().enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);

  @Test
  void validTextsAgreeWithJackson() {
    Fuzz.run(random -> {
      String text = text(random, 4);
      assertEquals(jackson(text), Json.parse(text), text);
    });
  }

  @Test
  void damagedTextsAgreeWithJackson() {
    Fuzz.run(random -> {
      String text = Fuzz.mutate(random, text(random, 2), "{}[]\",:\\u019.eE+- \t\f\0");
      try {
        assertEquals(jackson(text), Json.parse(text), text);
      } catch (JsonProcessingException invalid) {
        assertThrows(JsonException.class, () -> Json.parse(text), text);
      }
    });
  }

  @Test
  void jacksonReadsWhatIsWritten() {
    Fuzz.run(random -> {
      Object value = jackson(text(random, 4).replace("null", "0"));
      assertEquals(value, jackson(new String(Json.write(value).getBytes(UTF_8), UTF_8)));
    });
  }

  @Test
  void gettersRefuseOtherTypes() {
    JsonObject object = Json.parseObject("{\"max\":\"18446744073709551615\",\"negative\":\"-1\"}");
    assertEquals(-1L, object.unsigned("max"));
    assertThrows(JsonException.class, () -> object.unsigned("negative"));
    assertThrows(JsonException.class, () -> object.flag("max"));
    assertThrows(JsonException.class, () -> object.number("max", 0));
    assertThrows(JsonException.class, () -> object.string("absent"));
  }

  private static @Nullable Object jackson(String text) throws JsonProcessingException {
    return withOurNumbers(JACKSON.readValue(text, Object.class));
  }

  private static @Nullable Object withOurNumbers(@Nullable Object value) {
    if (value instanceof Integer small) {
      return small.longValue();
    }
    if (value instanceof BigInteger large) {
      return large.doubleValue();
    }
    if (value instanceof List<?> items) {
      List<@Nullable Object> copy = new ArrayList<>();
      items.forEach(item -> copy.add(withOurNumbers(item)));
      return copy;
    }
    if (value instanceof Map<?, ?> fields) {
      Map<Object, @Nullable Object> copy = new HashMap<>();
      fields.forEach((key, item) -> copy.put(key, withOurNumbers(item)));
      return copy;
    }
    return value;
  }

  private static String text(Random random, int depth) {
    String space = pick(random, "", "", " ", "\r\n\t");
    String value =
        switch (random.nextInt(depth == 0 ? 4 : 8)) {
          case 0 -> pick(random, "true", "false", "null", "-0", "9223372036854775808");
          case 1 ->
              (random.nextLong() >> random.nextInt(64))
                  + pick(random, "", "", ".50", "e7", "E+07", ".1e-9");
          case 2, 3 -> string(random);
          case 4, 5 -> "[" + space + several(random, ",", () -> text(random, depth - 1)) + "]";
          default ->
              "{"
                  + several(
                      random,
                      ",",
                      () -> space + string(random) + space + ":" + text(random, depth - 1))
                  + "}";
        };
    return space + value + space;
  }

  private static String string(Random random) {
    String escape = "\\" + pick(random, "\"", "\\", "/", "b", "f", "n", "r", "t", "u0000", "uD800");
    String code = "\\u" + HexFormat.of().toHexDigits((char) random.nextInt());
    return '"' + several(random, "", () -> pick(random, "a", "ü", "😀", escape, code)) + '"';
  }

  private static String several(Random random, String separator, Supplier<String> item) {
    List<String> items = new ArrayList<>();
    for (int left = random.nextInt(4); left > 0; left--) {
      items.add(item.get());
    }
    return String.join(separator, items);
  }

  private static String pick(Random random, String... choices) {
    return choices[random.nextInt(choices.length)];
  }
}
