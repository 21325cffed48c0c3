// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { addKey, createDraft } from "../../../../../src/features/import/draft.ts";
import {
  convertKnotAccess,
  convertKnotServers,
  type KnotAction,
  type KnotNames,
} from "../../../../../src/features/import/knot/acl.ts";
import {
  type Item,
  parseKnotFile,
  readLastValue,
} from "../../../../../src/features/import/knot/text.ts";

const REMOTES = `remote:
  - id: one
    address: [ 192.0.2.1, 2001:db8::1@54 ]
    key: k1
  - id: two
    address: 192.0.2.2
  - id: safe
    address: 192.0.2.3
    tls: on
remotes:
  - id: all
    remote: [ one, two, none ]
`;

function namesOf(acls: string): KnotNames {
  const draft = createDraft();
  const at = { file: "/k.conf", line: 0 };
  for (const name of ["k1", "k2"]) {
    addKey(draft, at, { name, algorithm: "hmac-sha256", secret: "MTIzNA==" });
  }
  const sections = parseKnotFile("/k.conf", () => ({ text: `${REMOTES}acl:\n${acls}` }));
  const byId = (name: string) =>
    new Map(
      sections
        .filter((one) => one.name === name)
        .flatMap(({ blocks }) => blocks.map((one) => [readLastValue(one, "id"), one] as const)),
    );
  return {
    draft,
    remotes: byId("remote"),
    groups: byId("remotes"),
    acls: byId("acl"),
    cachedRules: new Map(),
    ids: new Map(),
  };
}

const item = (...values: readonly string[]): Item => {
  return { at: { file: "/k.conf", line: 99 }, key: "acl", values };
};
const rule = (...lines: readonly string[]) =>
  `  - id: r\n${lines.map((l) => `    ${l}\n`).join("")}`;

function access(action: Exclude<KnotAction, "update">, acls: string, ...ids: readonly string[]) {
  const names = namesOf(acls);
  const rows = convertKnotAccess(names, "z", item(...(ids.length === 0 ? ["r"] : ids)), action);
  return { rows, notes: names.draft.notes.map(({ text }) => text) };
}

test("a rule pairs each address with each key; without addresses keys suffice, without both all pass", () => {
  const transfer = "action: transfer";
  const two = access("transfer", rule("address: [ 10.0.0.0/8, ::1 ]", "key: [ k1, k2 ]", transfer));
  assert.deepEqual(two.rows, [
    { prefix: "10.0.0.0/8", key: "k1" },
    { prefix: "10.0.0.0/8", key: "k2" },
    { prefix: "::1/128", key: "k1" },
    { prefix: "::1/128", key: "k2" },
  ]);
  assert.deepEqual(access("transfer", rule("key: k2", transfer)).rows, [{ key: "k2" }]);
  assert.deepEqual(access("transfer", rule("address: ::1", transfer)).rows, ["::1"]);
  assert.deepEqual(access("transfer", rule(transfer)).rows, ["any"]);
  assert.deepEqual(access("notify", rule(transfer)).rows, []);
  assert.deepEqual(access("transfer", rule("address: 10.0.0.1")).rows, [], "it is for queries");
});

test("never wider: a setting that cannot be expressed gives nothing, and a note", () => {
  const transfer = "action: transfer";
  const range = access("transfer", rule("address: 10.0.0.1-10.0.0.9", transfer));
  assert.deepEqual(range.rows, [], "a rule for a range is not one for anybody");
  assert.match(range.notes[0]!, /range 10\.0\.0\.1-10\.0\.0\.9/);
  const unknown = access("transfer", rule("key: k9", transfer));
  assert.deepEqual(unknown.rows, []);
  assert.match(unknown.notes[0]!, /key k9 does not exist/);
  const open = `${rule("action: [ transfer, notify ]")}  - id: no\n    deny: on\n    action: transfer\n`;
  assert.deepEqual(access("transfer", open, "no", "r").rows, []);
  assert.match(access("transfer", open, "no", "r").notes[0]!, /the acl no is a deny rule/);
  assert.deepEqual(access("notify", open, "no", "r").rows, ["any"]);
  assert.deepEqual(access("transfer", open, "no").notes, [], "nothing was lost");
  assert.match(access("transfer", rule(transfer), "q").notes[0]!, /acl q does not exist/);
});

test("servers are resolved by name and by group, with all their addresses", () => {
  const names = namesOf(rule("remote: all", "action: transfer"));
  assert.deepEqual(convertKnotServers(names, item("all", "one")), ["one", "two"]);
  assert.deepEqual(
    [...names.draft.remotes.values()].map(({ fields }) => fields),
    [
      { addresses: ["192.0.2.1:53", "[2001:db8::1]:54"], key: "k1" },
      { addresses: ["192.0.2.2:53"] },
    ],
  );
  assert.deepEqual(convertKnotAccess(names, "z", item("r"), "transfer"), [
    { prefix: "192.0.2.1/32", key: "k1" },
    { prefix: "2001:db8::1/128", key: "k1" },
    "192.0.2.2",
  ]);
  assert.deepEqual(convertKnotServers(names, item("safe")), []);
  const told = names.draft.notes.map(({ text }) => text);
  assert.deepEqual(told, [
    "server none is left out: this remote does not exist",
    // Another item names it, too.
    "server none is left out: this remote does not exist",
    "server safe is left out: add tls by hand, with the name in its certificate",
  ]);
});

test("a rule with an unsupported or unknown condition is left out", () => {
  const transfer = "action: Transfer";
  for (const [line, told] of [
    ["cert-key: [ c2VjcmV0 ]", /acl r is left out: Azimuth cannot require cert-key/],
    ["protocol: quic", /acl r is left out: Azimuth cannot require protocol quic/],
    ["protocol: tcp", /acl r is left out: Azimuth cannot require protocol tcp/],
    ["moon-phase: full", /acl r is left out: Azimuth cannot require moon-phase/],
  ] as const) {
    const { rows, notes } = access("transfer", rule(line, transfer));
    assert.deepEqual(rows, [], line);
    assert.match(notes[0]!, told);
  }
  const over = (protocol: string) =>
    access("transfer", rule(`protocol: ${protocol}`, transfer)).rows;
  assert.deepEqual(over("tls"), [{ tls: true }]);
  assert.deepEqual(over("[ TLS, quic ]"), [{ tls: true }]);
  assert.deepEqual(over("[ udp, tcp ]"), ["any"]);
  const denied = `${rule("action: transfer")}  - id: no\n    deny: on\n    action: TRANSFER\n`;
  assert.deepEqual(access("transfer", denied, "no", "r").rows, []);
});

test("a remote that needs a certificate gets no access, and one with tls gets access only over TLS", () => {
  const names = namesOf(rule("remote: [ safe, pinned ]", "action: transfer"));
  const pinned = "remote:\n  - id: pinned\n    address: 192.0.2.4\n    cert-key: c2VjcmV0\n";
  const [section] = parseKnotFile("/k.conf", () => ({ text: pinned }));
  const remotes = new Map([...names.remotes, ["pinned", section!.blocks[0]!] as const]);
  const rows = convertKnotAccess({ ...names, remotes }, "z", item("r"), "transfer");
  assert.deepEqual(rows, [{ prefix: "192.0.2.3/32", tls: true }]);
  assert.match(
    names.draft.notes[0]!.text,
    /remote pinned gets no access: Azimuth cannot require cert-key/,
  );
});
