// SPDX-License-Identifier: Apache-2.0
/**
 * Keyrings with real folders, vaults and a real store, in one thread. test/slow/dnssec/signers.test.ts
 * has whole clusters.
 */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { openRaftVault, type RaftVault } from "../../../../src/cluster/keys/raft-vault.ts";
import { answerVault, type VaultQuestion } from "../../../../src/cluster/keys/vault.ts";
import { type Keyring, openKeyring } from "../../../../src/features/dnssec/keyring.ts";
import type { Prepared } from "../../../../src/reconciler/desired/store.ts";
import type { Host } from "../../../../src/reconciler/service-host/service.ts";
import { generateKey, type KeyPair } from "../../../../src/runtime/keys/key-pair.ts";
import { createFirstKeyState } from "../../../../src/serving/sign/key-state.ts";
import { keyRowWrite } from "../../../../src/state/store/key-rows.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import type { Write } from "../../../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { DEFAULT_SIGNING } from "../../../../src/steering/resource/signing.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

const APEX = "example.org.";
const [first, second] = [generateKey(13, 257), generateKey(13, 257)];
const [SECRET, OTHER] = ["1".repeat(32), "2".repeat(32)];

/** Without names: a single server. */
function createWorld(t: TestContext, names: readonly string[] = []) {
  const rings = new Map<string, Keyring>();
  t.after(() => {
    for (const one of [...rings.values(), reader, writer]) one.close();
  });
  const { folder, write } = createFolder(t);
  const [writer, reader] = [openStoreWriter(folder, false), openStoreReader(folder)];
  const statuses = new Map(names.map((name) => [name, "present"]));
  const vaults = new Map<string, RaftVault>();
  for (const name of names) {
    const servers = names.map((name) => ({ name }));
    const view = () => ({ name, servers, statuses, foreign: [], since: new Map() });
    const ask = async (to: string, question: VaultQuestion) =>
      vaults.get(to)!.answer(name, question);
    vaults.set(name, openRaftVault(join(folder, name), view, ask));
  }
  const apply = (writes: readonly Write[]): void => {
    const base = reader.head().version;
    writer.apply([{ base, reads: [], writes }]);
    for (const ring of rings.values()) ring.onStore(reader.changes(base, 100));
  };
  const commit = async (prepare: () => Prepared<null>) => {
    const prepared = prepare();
    if ("transaction" in prepared) apply(prepared.transaction.writes);
    return { kind: "done" };
  };
  return {
    statuses,
    write,
    files: (pattern: string) => globSync(join(folder, pattern)),
    fileOf: (name: string, { key }: KeyPair, below = "") =>
      join(folder, name, "dnssec/example.org", below, `${key.id}.pem`),
    name: (pair: KeyPair | null) =>
      apply([keyRowWrite(APEX, pair && createFirstKeyState(DEFAULT_SIGNING, [pair.key], 1))]),
    open(name: string, secret?: string): Keyring {
      const secretFile = secret === undefined ? "" : write(`${name}.secret`, secret);
      const ask = (question: VaultQuestion) =>
        answerVault(vaults.get(name)!, question).then(
          (value) => ({ kind: "answer", value }),
          (error) => ({ kind: "refused", detail: error.message }),
        );
      const host = {
        stateFolder: join(folder, name),
        data: { node: { cluster: names.length > 0 ? {} : null } },
        configuration: { state: { loaded: { node: { signing: { secretFile } } } } },
        store: { reader, commit },
        services: { get: () => ({ ask }) },
      };
      rings.set(name, openKeyring(host as unknown as Host, 10));
      return rings.get(name)!;
    },
  };
}

const resultOf = (ring: Keyring, { key }: KeyPair) => {
  const found = ring.privateKeysOf(APEX, [key.id]);
  return "key" in found ? `${found.key}: ${found.detail}` : found.get(key.id);
};

test("a key that cannot be read is reported, and so is its repair", async (t) => {
  const world = createWorld(t);
  const ring = world.open("a");
  await ring.add(APEX, [first]);
  world.name(first);
  const file = world.fileOf("a", first);
  const text = readFileSync(file);
  const changed: string[] = [];
  ring.onChange((apexes) => changed.push(...apexes));
  rmSync(file);
  assert.match(`${resultOf(ring, first)}`, /^DNSSEC_KEY_MISSING: .*Restore .*\.pem/);
  await until("the row has its copy", () => ring.find(APEX).state);
  assert.deepEqual(changed, []);
  writeFileSync(file, text);
  await until("the repair is reported", () => changed.includes(APEX));
  assert.deepEqual(resultOf(ring, first), first.pkcs8);
});

test("keys are retired when they leave the row, and not when the row is lost", async (t) => {
  const world = createWorld(t);
  const ring = world.open("a");
  const hasCopy = ({ key }: KeyPair) => Buffer.from(ring.find(APEX).state ?? []).includes(key.id);
  await ring.add(APEX, [first, second]);
  world.name(first);
  await until("the row has its copy", () => hasCopy(first));
  await ring.retire(APEX, [first.key.id]);
  assert.equal(ring.find(APEX).keys.length, 2);
  world.name(second);
  await until("the row has its copy", () => hasCopy(second));
  assert.ok(existsSync(world.fileOf("a", first, "retired")));
  world.name(null);
  await ring.add("example.net.", [first]);
  assert.deepEqual(ring.find(APEX).keys, [second]);
  assert.ok(hasCopy(second));
});

test("a key needs a majority, and reaches a signer that was away", async (t) => {
  const world = createWorld(t, ["a", "b", "c"]);
  const plain = world.open("c");
  assert.equal(plain.isSigner(), false);
  assert.match(plain.warnings().join(), /no server of the cluster has node.signing.secretFile/);
  const ring = world.open("a", SECRET);
  world.statuses.delete("b");
  world.statuses.delete("c");
  const reason = /no majority .*\(b: it cannot be reached; c: it cannot be reached\)/;
  await assert.rejects(ring.add(APEX, [first]), reason);
  world.statuses.set("c", "present");
  await ring.add(APEX, [first]);
  world.name(first);
  assert.deepEqual(plain.warnings(), []);
  // Only the server without the secret is left.
  ring.close();
  world.statuses.set("b", "present").delete("a");
  const late = world.open("b", SECRET);
  assert.match(`${resultOf(late, first)}`, /^DNSSEC_KEY_AWAITED/);
  await until("it has the file", () => existsSync(world.fileOf("b", first)));
  assert.deepEqual(resultOf(late, first), first.pkcs8);
  assert.deepEqual(world.files("c/dnssec"), []);
});

test("a new secret is refused until the one that it replaces is given", async (t) => {
  const world = createWorld(t, ["a", "b"]);
  const ring = world.open("a", SECRET);
  await ring.add(APEX, [first]);
  world.name(first);
  const wrong = world.open("b", OTHER);
  await assert.rejects(wrong.add(APEX, [second]), /does not have the secret of the cluster/);
  assert.deepEqual(world.files("b/dnssec/*/*.pem"), []);
  await until("the fault says why", () => /MISSING.*b\.secret/.test(`${resultOf(wrong, first)}`));
  const line = /`(replaces \w+)`/.exec(wrong.warnings().join())![1]!;
  world.write("b.secret", `${OTHER}\n${line}\n`);
  await until("the first has the wrong one now", () => ring.warnings().length > 0);
  assert.deepEqual(resultOf(ring, first), first.pkcs8, "it goes on signing");
  world.write("a.secret", OTHER);
  await until("the second has the key", () => existsSync(world.fileOf("b", first)));
  const earlier = `*/cluster/keys/${line.split(" ")[1]}`;
  await until("the earlier copies are gone", () => world.files(earlier).length === 0);
  assert.equal(world.files("*/cluster/keys/*/*").length, 2);
  await until("all is well", () => ring.warnings().length + wrong.warnings().length === 0);
});
