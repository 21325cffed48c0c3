// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import { readStateFolder } from "../../../../../src/state/config/node/written.ts";
import { salvageNode } from "../../../../../src/state/config/salvage.ts";
import { extractNodeText, withoutNode } from "../../../../../src/state/config/shared.ts";
import { parseYaml } from "../../../../../src/state/config/yaml.ts";
import { createFolder } from "../../../../support/control.ts";

const NODE = { state: "my state", listen: ["127.0.0.1:5353"] };
const LISTEN = 'listen: ["127.0.0.1:5353"]';

/** One configuration in many forms. */
const FORMS = {
  block: `node:\n  state: my state # here\n  ${LISTEN}\nzones: {}\n`,
  "a comment at the margin": `node:\n  ${LISTEN}\n# state: old\n  state: my state\nzones: {}\n`,
  "a value on the next line": `node:\n  ${LISTEN}\n  state:\n    my state\nzones: {}\n`,
  "a folded value": `node:\n  ${LISTEN}\n  state: >-\n    my\n    state\nzones: {}\n`,
  indented: `---\n  node:\n    state: my state\n    ${LISTEN}\n  zones: {}\n`,
  "a quoted key": `"node":\n  state: "my\\x20state"\n  ${LISTEN}\nzones: {}\n`,
  flow: `{ zones: {}, node: { state: my state, ${LISTEN} } }\n`,
  "flow over lines": `node: {\n  state: my state,\n  ${LISTEN}\n}\nzones: {}\n`,
  JSON: JSON.stringify({ zones: {}, node: NODE }),
  "JSON over lines": JSON.stringify({ node: NODE, zones: {} }, null, 2),
  "an anchor in the section": `node:\n  state: &s my state\n  ${LISTEN}\nzones: {}\n`,
  "a merge": `node:\n  <<: { state: my state }\n  ${LISTEN}\nzones: {}\n`,
  "an anchor before it": `probes: { p: { kind: http, headers: { x-a: &s my state } } }\nnode:\n  state: *s\n  ${LISTEN}\nzones: {}\n`,
};

test("the state folder found matches the loader's, in every form of the file", (t) => {
  const { folder, write } = createFolder(t);
  for (const [form, text] of Object.entries(FORMS)) {
    const file = write("azimuth.yaml", text);
    const { value, faults } = loadConfig(file, { defaultCountryFile: "" });
    assert.equal(value?.node.stateFolder, `${folder}/my state`, `${form}: ${faults[0]?.detail}`);
    assert.equal(readStateFolder(file), `${folder}/my state`, form);
  }
});

test("an error in another section hides neither state folder nor addresses", (t) => {
  const { folder, write } = createFolder(t);
  for (const [form, text] of Object.entries(FORMS)) {
    const typos = [text.replace("zones", "zonse"), text.replace(/(zones"?: ?)\{\}/, "$1[")];
    for (const typo of typos) {
      const file = write("azimuth.yaml", typo);
      assert.equal(readStateFolder(file), `${folder}/my state`, `${form}: ${typo}`);
      assert.equal(salvageNode(file)?.listen[0]?.port, 5353, `${form}: ${typo}`);
    }
  }
});

test("a typo in the keys that name the state folder does not hide it", (t) => {
  const { folder, write } = createFolder(t);
  for (const [form, text] of Object.entries(FORMS)) {
    for (const typo of [text.replace("node", "nod"), text.replace(/(?<!# )state("?:)/, "stat$1")]) {
      assert.notEqual(typo, text);
      assert.equal(readStateFolder(write("azimuth.yaml", typo)), `${folder}/my state`, form);
    }
  }
});

test("the state folder is found beside an error in the section itself", (t) => {
  const { folder, write } = createFolder(t);
  const found = (text: string) => readStateFolder(write("azimuth.yaml", text));
  assert.equal(found("node:\n  state: /var/lib/x # here\n  listen: [\nzones: {}\n"), "/var/lib/x");
  assert.equal(found('node: { state: "my state", listen: [ }\n'), `${folder}/my state`);
  assert.equal(found('{ "node": { "workers": 1 "name": "a",\n "state": "/x" } }'), "/x");
  assert.equal(found('{ "node": { "state": "/x", "listen": ['), "/x");
  assert.equal(found("zonse: [\n"), `${folder}/state`);
  assert.equal(readStateFolder(`${folder}/none`), null);

  const text = "\ufeffnode:\r\n  state: /var/lib/x\r\n  listen: [\r\n";
  writeFileSync(`${folder}/wide`, Buffer.from(text, "utf16le"));
  assert.equal(readStateFolder(`${folder}/wide`), "/var/lib/x");
});

test("every form is split into the node section and the part that a cluster shares", () => {
  const read = (text: string) => JSON.parse(JSON.stringify(parseYaml("", Buffer.from(text)).value));
  const usedLater = `node: { state: &s my state }\npops: { a: { labels: { x: *s } } }\n`;
  for (const text of [...Object.values(FORMS), usedLater]) {
    const { node, ...others } = read(text);
    assert.deepEqual(read(withoutNode(text)), others, text);
    assert.deepEqual(read(extractNodeText(text)), { node }, text);
  }
});
