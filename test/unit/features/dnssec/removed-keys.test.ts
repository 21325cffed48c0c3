// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { RemovedKeys } from "../../../../src/features/dnssec/removed-keys.ts";
import { createFolder } from "../../../support/control.ts";

const APEX = "gone.test.";

/** A signer that has just noticed the removal of a zone. */
async function createSigner(t: TestContext, signing: object = { keepRemovedDays: 90 }) {
  const { folder, write } = createFolder(t);
  const facts = { days: 0, version: 1, isTrusted: true, zone: undefined };
  const states = new Map([[APEX, { format: 1, phase: "steady", keys: [] }]]);
  const shared = {
    host: {
      stateFolder: folder,
      now: () => facts.days * 86_400_000,
      configuration: { state: { loaded: { node: { signing } } } },
      store: { trouble: () => "" },
      joining: { isHolding: () => false },
      log: { warn() {} },
    },
    book: { states, versionOf: () => facts.version, trouble: () => null },
    clock: { nowSecs: () => facts.days * 86_400, isTrusted: () => facts.isTrusted },
    keyring: { isSigner: () => true },
    zoneOf: () => facts.zone,
  };

  /** Each call is another start of the server. */
  const retiresAfter = async (days: number): Promise<boolean> => {
    const retire = t.mock.fn();
    const removed = new RemovedKeys(shared, retire);
    facts.days += days;
    await removed.sweepIfDue();
    return retire.mock.callCount() > 0;
  };
  await retiresAfter(1);
  return { facts, states, folder, write, retiresAfter };
}

test("keys stay for the configured days, across restarts, and by default for ever", async (t) => {
  const { retiresAfter } = await createSigner(t);
  assert.deepEqual([await retiresAfter(89), await retiresAfter(2)], [false, true]);
  assert.equal(await (await createSigner(t, {})).retiresAfter(10_000), false);
});

test("keys stay if the zone is back, its row has changed, or the clock has jumped", async (t) => {
  for (const change of [{ zone: {} }, { version: 2 }, { isTrusted: false }]) {
    const { facts, retiresAfter } = await createSigner(t);
    Object.assign(facts, change);
    assert.equal(await retiresAfter(100), false, JSON.stringify(change));
  }
});

test("a lost row does not delete a key that was never retired", async (t) => {
  const { states, folder, write, retiresAfter } = await createSigner(t);
  const file = "dnssec/gone.test/0123456789abcdef.pem";
  mkdirSync(join(folder, "dnssec/gone.test"), { recursive: true });
  write(file, "");

  states.clear();
  await retiresAfter(100);
  assert.ok(existsSync(join(folder, file)));
});
