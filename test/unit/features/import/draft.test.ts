// SPDX-License-Identifier: Apache-2.0
/** A draft refers to what it has, says a server once, and keeps secrets out of its notes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { draftToYaml } from "../../../../src/features/import/build-import.ts";
import { addKey, createDraft, findDraftKeyId } from "../../../../src/features/import/draft.ts";
import { buildAccessRule } from "../../../../src/features/import/draft-access.ts";
import { addRemoteAddress } from "../../../../src/features/import/draft-remotes.ts";
import { listIncludedFiles } from "../../../../src/features/import/includes.ts";

const at = { file: "/x", line: 1 };

test("a key keeps its name on the wire, whatever its id must be", () => {
  const draft = createDraft();
  const key = { algorithm: "HMAC-SHA256.", secret: "c2VjcmV0" };
  addKey(draft, at, { ...key, name: "Plain.Key." });
  addKey(draft, at, { ...key, name: "*.odd" });
  addKey(draft, at, { ...key, name: "old", algorithm: "hmac-sha224" });
  addKey(draft, at, { ...key, name: "empty", secret: "" });
  assert.equal(findDraftKeyId(draft, "PLAIN.key"), "plain.key");
  assert.equal(findDraftKeyId(draft, "*.odd."), "key-2");
  assert.equal(findDraftKeyId(draft, "old"), null);
  assert.equal(findDraftKeyId(draft, "empty"), null);
  const { keys } = parse(draftToYaml(draft, "/x"));
  assert.equal(keys["key-2"].name, "*.odd");
  assert.equal(draft.notes.length, 2);
  assert.ok(!JSON.stringify(draft.notes).includes("c2VjcmV0"));
});

test("a key of HMAC-MD5 is kept, also under its name in messages", () => {
  const draft = createDraft();
  addKey(draft, at, { name: "dhcp", algorithm: "HMAC-MD5.SIG-ALG.REG.INT", secret: "c2VjcmV0" });
  assert.equal(parse(draftToYaml(draft, "/x")).keys.dhcp.algorithm, "hmac-md5");
});

test("a server is written once for each combination of address, port and key", () => {
  const draft = createDraft();
  const server = { host: "192.0.2.1", port: 53, key: null };
  assert.equal(addRemoteAddress(draft, at, server), "server-1");
  assert.equal(addRemoteAddress(draft, at, { ...server, port: 54 }), "server-2");
  assert.equal(addRemoteAddress(draft, at, server), "server-1");
  assert.equal(addRemoteAddress(draft, at, { ...server, key: "none" }), null);
  assert.equal(addRemoteAddress(draft, at, { ...server, host: "host.example" }), null);
  assert.equal(draft.notes.length, 2);
});

test("access rows without effect are left out", () => {
  const draft = createDraft();
  const row = (prefix: string | null) => buildAccessRule(draft, at, { prefix, key: null });
  assert.equal(row(null), "any");
  for (const good of ["192.0.2.1", "192.0.2.0/24", "2001:db8::1", "2001:db8::/32"]) {
    assert.equal(row(good), good);
  }
  for (const wrong of ["192.0.2.1/24", "192.0.2.1:53", "[::1]", "x"])
    assert.equal(row(wrong), null);
  assert.equal(draft.notes.length, 4);
});

test("a file pattern is expanded, and a plain path is taken as it is", () => {
  assert.deepEqual(listIncludedFiles("none.conf", "/c"), ["/c/none.conf"]);
  const here = import.meta.dirname;
  assert.ok(listIncludedFiles("dra*.test.ts", here).includes(import.meta.filename));
  assert.deepEqual(listIncludedFiles("none-*", here), []);
});

test("a generated id never collides with that of a named key", () => {
  const draft = createDraft();
  for (const name of ["key-2", "*.odd", "key-3", "_odd"]) {
    addKey(draft, at, { name, algorithm: "hmac-sha256", secret: "c2VjcmV0" });
  }
  const ids = ["key-2", "*.odd", "key-3", "_odd"].map((name) => findDraftKeyId(draft, name));
  assert.equal(new Set(ids).size, 4, ids.join());
  assert.equal(ids[0], "key-2");
});
