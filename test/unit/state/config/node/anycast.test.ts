// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText } from "../../../../../src/state/config/load.ts";

function load(anycast: string, listen = '"198.51.100.53:53", "[2001:db8:53::1]:53"') {
  const text = `node: { name: ns1, listen: [${listen}], anycast: { ${anycast} } }\nzones: {}\n`;
  const { value, faults } = loadConfigText("/etc/a.yaml", Buffer.from(text), {
    defaultCountryFile: "",
  });
  return { anycast: value?.node.anycast, keys: faults.map(({ key }) => key) };
}

const BIRD = 'through: bird, protocols: [any4], prefixes: [198.51.100.0/24, "2001:db8:53::/48"]';

test("anycast prefixes are announced through a daemon; without one there is nothing to do", () => {
  assert.deepEqual(load("upSecs: 5"), { anycast: null, keys: [] });
  const { anycast } = load(BIRD);
  assert.deepEqual(anycast?.prefixes, [
    { family: 4, text: "198.51.100.0/24" },
    { family: 6, text: "2001:db8:53::/48" },
  ]);
  assert.deepEqual(
    [anycast.socket, anycast.downMs, anycast.upMs],
    ["/run/bird/bird.ctl", 3000, 10_000],
  );
  assert.deepEqual(load(BIRD, '"*:53"').keys, []);
});

test("a prefix that would never be announced, or never withdrawn, is an error", () => {
  const missing = ["prefixes: [198.51.100.0/24]", "through: gobgp", "through: bird, prefixes: []"];
  for (const text of missing) assert.equal(load(text).keys[0], "CONFIG_KEY_MISSING", text);
  assert.deepEqual(load(`${BIRD}, through: command`.replace("through: bird, ", "")).keys, [
    "CONFIG_KEY_MISSING",
  ]);
  assert.deepEqual(load(BIRD, '"192.0.2.1:53", "[2001:db8:53::1]:53"').keys, ["CONFIG_REFERENCE"]);
  const site = (name: string) => `${name}: "192.0.2.1:5302"`;
  assert.deepEqual(load(`${BIRD}, sites: { ${site("a")}, ${site("b")} }`).keys, [
    "CONFIG_REFERENCE",
  ]);
  assert.deepEqual(load(`${BIRD}, sites: { ${site("ns1")} }`).keys, ["CONFIG_LIMIT"]);
  assert.deepEqual(load(`${BIRD}, sites: { ns1: "*:5302" }`).keys[0], "CONFIG_LISTEN");
});
