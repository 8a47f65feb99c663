import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { leaseName } from "tenure-client";

const VECTORS = new URL("../../../tests/conformance/names.json", import.meta.url);

interface Vector {
  parts: [string, ...string[]];
  name: string;
}

describe("leaseName", () => {
  it("matches the shared vectors", () => {
    const vectors = JSON.parse(readFileSync(VECTORS, "utf8")) as Vector[];
    assert(vectors.length > 0);
    for (const { parts, name } of vectors) assert.equal(leaseName(...parts), name);
  });

  it("counts a lone surrogate as U+FFFD", () => {
    assert.equal(leaseName("x\ud800y"), leaseName("x\ufffdy"));
    assert.equal(leaseName("x\ud800"), leaseName("x\ufffd"));
    assert.equal(leaseName("\udc00\ud800"), leaseName("\ufffd\ufffd"));
  });

  it("counts an integer as its decimal text", () => {
    assert.equal(leaseName(7, -7, -0, 2n ** 64n), "7/-7/0/18446744073709551616");
  });

  it("rejects other values", () => {
    for (const part of [undefined, null, true, 1.5, NaN, 2 ** 53, {}, ["a"], Symbol("a")]) {
      const error = { name: "TypeError", message: /a part of a name/ };
      assert.throws(() => leaseName(part as never), error);
      assert.throws(() => leaseName("a", part as never), error);
    }
  });
});
