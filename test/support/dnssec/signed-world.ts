// SPDX-License-Identifier: Apache-2.0
/** Zones and worlds that the program's own signer has signed, with keys and a time that never change. */
import assert from "node:assert/strict";
import { runSignJob } from "../../../src/reconciler/compile/sign-job.ts";
import { publish } from "../../../src/runtime/dataplane/publisher.ts";
import { type KeyPair, publicKeyOf } from "../../../src/runtime/keys/key-pair.ts";
import { FLAGS_KSK } from "../../../src/serving/sign/key-records.ts";
import type { PoolsAndPolicies } from "../../../src/serving/sign/offers.ts";
import type { SigningSpec } from "../../../src/serving/sign/types.ts";
import type { BuiltZone } from "../../../src/serving/table/build/build-zone.ts";
import { currentRoot } from "../../../src/serving/table/publish.ts";
import { stateOfWorld } from "../steering/random-steering.ts";
import type { World } from "../world.ts";

export const SIGNED_AT = 1_800_000_000;
const DAY_SECS = 86_400;
/** PKCS #8 of an Ed25519 key, in front of its 32 octets. */
const ED25519_HEAD = "302e020100300506032b657004220420";

/** Ed25519, whose signatures are the same with and without the addon. */
export function fixedKey(number: number): KeyPair {
  const pkcs8 = Uint8Array.of(...Buffer.from(ED25519_HEAD, "hex"), ...Buffer.alloc(32, number));
  return { key: publicKeyOf(pkcs8, 15, FLAGS_KSK), pkcs8 };
}

export interface Signing {
  readonly denial: SigningSpec["denial"];
  /** Each signs everything. One fixed key unless given. */
  readonly keys?: readonly KeyPair[];
}

export function signBuilt(source: BuiltZone, state: PoolsAndPolicies, signing: Signing): BuiltZone {
  const { denial, keys = [fixedKey(1)] } = signing;
  const uses = { isPublished: true, signsKeys: true, signsZone: true, isForParent: false };
  const lengths = { validitySecs: 14 * DAY_SECS, renewSecs: 4 * DAY_SECS };
  const spec: SigningSpec = {
    ...{ step: 1, denial, deletesDs: false, dnskeyTtlSecs: 3600 },
    keys: keys.map(({ key }) => ({ ...key, ...uses })),
    schedule: { ...lengths, since: SIGNED_AT, serialOffset: 0 },
  };
  const { value, faults } = runSignJob({
    ...{ inForce: null, source, spec, states: [state], nowSecs: SIGNED_AT, variantsMax: 1_000_000 },
    privateKeys: new Map(keys.map(({ key, pkcs8 }) => [key.id, pkcs8])),
  });
  assert.ok(value !== null, JSON.stringify(faults));
  return value;
}

/** Signs the zones that are named, for the world's own steering unless another is given. */
export function signWorld(
  world: World,
  zones: Readonly<Record<string, Signing>>,
  state: PoolsAndPolicies = stateOfWorld(world),
): World {
  const put = Object.entries(zones).map(([apex, signing]) =>
    signBuilt(world.zones.get(apex)!.built, state, signing),
  );
  const result = publish(world.publisher, { revision: 2, put });
  assert.ok("root" in result, JSON.stringify(result));
  world.kernel.root = currentRoot(world.memory.control);
  return world;
}
