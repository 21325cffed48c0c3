// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { createKeyring, secretFaults } from "../../../../src/reconciler/reload/keyring.ts";
import { decodeNode } from "../../../../src/state/config/node.ts";
import { placeNowhere } from "../../../../src/steering/resource/place.ts";
import { createFolder } from "../../../support/control.ts";

const key = { algorithm: "hmac-sha256", secret: "", secretFile: "" } as const;
const SECRET = "QUJDREVGR0g=";

test("secrets come from the text or a file, and a key without a secret is omitted and reported", (t) => {
  const { write } = createFolder(t);
  const file = write("secret", `${SECRET}\n`);
  const keys = [
    { ...key, id: "a", name: "a.", secret: "AAEC" },
    { ...key, id: "b", name: "b.", secretFile: file },
    { ...key, id: "c", name: "c.", secretFile: write("bad", "not base64!") },
    { ...key, id: "d", name: "d.", secretFile: `${file}.absent` },
  ];
  const told: string[] = [];
  const read = createKeyring((text) => told.push(text)).read(keys);
  assert.deepEqual(
    read.map(({ id, secret }) => [id, Buffer.from(secret).toString("latin1")]),
    [
      ["a", "\0\x01\x02"],
      ["b", "ABCDEFGH"],
    ],
  );
  assert.equal(told.length, 2);
  assert.match(told[0]!, /^key c is not used: .*bad:1: the secret is not valid base64$/);
  assert.match(told[1]!, /^key d /);
  assert.doesNotMatch(told.join(), /base64!/);
});

test("K1: an active key stays while its file has no secret, and is removed with its row", (t) => {
  const { write } = createFolder(t);
  const secretFile = write("secret", SECRET);
  const keys = [{ ...key, id: "b", name: "b.", secretFile }];
  const told: string[] = [];
  const keyring = createKeyring((text) => told.push(text));
  const before = keyring.read(keys);
  assert.equal(before.length, 1);
  write("secret", "");
  assert.deepEqual(keyring.read(keys), before);
  assert.deepEqual(keyring.read([{ ...keys[0]!, rights: [] }])[0]!.rights, [], "new rights count");
  rmSync(secretFile);
  assert.deepEqual(keyring.read(keys), before);
  assert.match(
    told.join("\n"),
    /^key b keeps its previous secret: .*secret: the file has no secret$/m,
  );
  write("secret", "AAEC");
  assert.deepEqual(keyring.read(keys)[0]!.secret, Uint8Array.of(0, 1, 2));
  assert.deepEqual(keyring.read([]), []);
  write("secret", "");
  assert.deepEqual(keyring.read(keys), [], "nothing is left of a key that was removed");
});

test("faults in keys and cookie secrets name the file and the line", (t) => {
  const { write } = createFolder(t);
  const raw = { cookies: { secretFile: write("cookies", "# none\n") } };
  const machine = { hostName: "h", cpuCount: 1 };
  const node = decodeNode(raw, machine, (path) => path, placeNowhere("test")).node!;
  const bad = write("bad", "\nhunter2!");
  const keys = [
    { ...key, id: "good", name: "good.", secretFile: write("good", `"${SECRET}"`) },
    { ...key, id: "bad", name: "bad.", secretFile: bad },
  ];
  const other = write("other", `key "edge" { algorithm hmac-sha256; secret "${SECRET}"; };`);
  for (const name of ["edge.", "pop."]) keys.push({ ...key, id: name, name, secretFile: other });
  const etcd = { endpoints: [], prefix: "", ca: "", certificate: "", key: "", user: "a" };
  const passwordFile = `${bad}.missing`;
  const cluster = { etcd: { ...etcd, passwordFile }, verdicts: "own" } as const;
  const faults = secretFaults({ node: { ...node, cluster }, state: { keys } });
  assert.deepEqual(
    faults.map((one) => [one.key, one.place.file, one.place.line, one.place.column, one.detail]),
    [
      ["SECRET_FILE", bad, 2, 1, "key bad: the secret is not valid base64"],
      [
        "SECRET_FILE_NAME",
        other,
        0,
        0,
        "key pop.: the file names the key edge., but the configuration has pop.",
      ],
      ["SECRET_FILE", passwordFile, 0, 0, "etcd: no such file or folder"],
      ["SECRET_FILE", raw.cookies.secretFile, 0, 0, "cookies: the file has no secret"],
    ],
  );
});

test("a key of the API that the store lacks is left out, also if it was in force", () => {
  const keyring = createKeyring(() => {});
  const stored = { ...key, id: "a", name: "a.", isFromApi: true } as const;
  assert.equal(keyring.read([{ ...stored, secret: SECRET }]).length, 1);
  assert.deepEqual(keyring.read([stored]), []);
});

test("K3: a follower may lack a key for UPDATE, but not a key that it uses itself", (t) => {
  const { write } = createFolder(t);
  const keys = [{ ...key, id: "k", name: "k.", secretFile: `${write("other", "")}.absent` }];
  const remotes = [{ id: "primary", key: "k" }];
  const rules = [{ key: "k" }];
  const none = { primaries: [], notify: [], allowTransfer: [], allowNotify: [], catalog: null };
  const findFaults = (cluster: object, used: object, zone: object = {}, ofApi = false) => {
    const zones = [{ transfer: { ...none, allowUpdate: rules, ...used }, ...zone }];
    const node = { cluster, edns: { cookies: { secretFile: "" } } };
    const state = { keys, remotes, zones: ofApi ? [] : zones };
    return secretFaults({ node, state }, () => ({ remotes, zones })).map((found) => found.key);
  };
  const follower = { follow: [] };

  assert.deepEqual(findFaults(follower, {}), ["SECRET_FILE_ABSENT"]);
  assert.deepEqual(findFaults({ servers: [] }, {}), ["SECRET_FILE"]);

  const members = { transfer: { ...none, allowTransfer: rules } };
  const uses = [
    { primaries: ["primary"] },
    { notify: ["192.0.2.1:53 k"] },
    { allowTransfer: rules },
    { allowNotify: rules },
    { catalog: { members, groups: [] } },
  ];
  for (const used of uses) assert.deepEqual(findFaults(follower, used), ["SECRET_FILE"]);
  assert.deepEqual(findFaults(follower, {}, { forward: { allow: rules } }), ["SECRET_FILE"]);
  assert.deepEqual(findFaults(follower, { allowTransfer: rules }, {}, true), ["SECRET_FILE"]);

  write("other.absent", "not base64!");
  assert.deepEqual(findFaults(follower, {}), ["SECRET_FILE"]);
});

test("a key that stays without its secret is warned of once", (t) => {
  const keys = [{ ...key, id: "k", name: "k.", secretFile: createFolder(t).write("empty", "") }];
  const warnings: string[] = [];
  const keyring = createKeyring((text) => warnings.push(text));
  assert.deepEqual([keyring.read(keys), keyring.read(keys), warnings.length], [[], [], 1]);
});
