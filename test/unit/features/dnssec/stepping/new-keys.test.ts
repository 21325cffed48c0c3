// SPDX-License-Identifier: Apache-2.0
/** Which keys are made for a zone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFirstKeys } from "../../../../../src/features/dnssec/stepping/new-keys.ts";
import type { Tools } from "../../../../../src/features/dnssec/stepping/tools.ts";
import { KeyError, keyFault } from "../../../../../src/runtime/keys/key-folder.ts";
import type { KeyPair } from "../../../../../src/runtime/keys/key-pair.ts";
import { isKeyState } from "../../../../../src/serving/sign/key-state.ts";
import { APEX, POLICY, START } from "../../../../support/dnssec/key-world.ts";

const PAIR = { ...POLICY, zskSecs: 1000 };

function toolsWith(add: (apex: string, pairs: readonly KeyPair[]) => void, rdatas: Uint8Array[]) {
  const host = { now: () => 0, loop: { signing: { factsOf: () => null } } };
  return {
    shared: { host, keyring: { add }, clock: { nowSecs: () => START } },
    parents: { ask: async () => ({ sets: [{ rdatas: [] }], trouble: "" }) },
    secondaries: { rrset: () => ({ rdatas }) },
    fleet: null,
    spare: new Map(),
  } as unknown as Tools;
}

test("a new key has a tag that no published key has", async () => {
  // The tag of two octets is their value.
  const taken = Array.from({ length: 0xe000 }, (_, tag) => Uint8Array.of(tag >> 8, tag));
  for (let round = 0; round < 2; round += 1) {
    const tools = toolsWith(() => {}, taken);
    const state = await createFirstKeys(tools, APEX, PAIR, null);
    assert.ok(isKeyState(state) && state.keys.every(({ tag }) => tag >= taken.length));
  }
});

test("keys that cannot be saved are not used, and are the same at the next attempt", async () => {
  const full = keyFault("DNSSEC_KEY_UNSAVED", "dnssec", "the disk is full");
  const attempts: (readonly KeyPair[])[] = [];
  const tools = toolsWith((_, pairs) => {
    if (attempts.push(pairs) === 1) throw new KeyError(full);
  }, []);
  assert.equal(await createFirstKeys(tools, APEX, PAIR, null), full);
  assert.ok(isKeyState(await createFirstKeys(tools, APEX, PAIR, null)));
  assert.deepEqual(attempts[1], attempts[0]);
});
