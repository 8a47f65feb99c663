package tenure;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

class NamingTest {
  @Test
  void namesMatchTheSharedVectors() throws IOException {
    ObjectMapper jackson = new ObjectMapper();
    JsonNode vectors = jackson.readTree(new File("../../../tests/conformance/names.json"));
    assertFalse(vectors.isEmpty());
    for (JsonNode vector : vectors) {
      String[] parts = jackson.treeToValue(vector.get("parts"), String[].class);
      String[] rest = Arrays.copyOfRange(parts, 1, parts.length);
      assertEquals(vector.get("name").asText(), Tenure.leaseName(parts[0], rest));
    }
  }

  @Test
  void loneSurrogateCountsAsTheReplacementCharacter() {
    assertEquals(Tenure.leaseName("x\ufffdy"), Tenure.leaseName("x\ud800y"));
    assertEquals(Tenure.leaseName("x\ufffd"), Tenure.leaseName("x\ud800"));
    assertEquals(Tenure.leaseName("\ufffd\ufffd"), Tenure.leaseName("\udc00\ud800"));
  }
}
