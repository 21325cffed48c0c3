// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps signed zones and steering in step. An answer without a signature is SERVFAIL, so a table must
 * never have a policy that can give an answer which one of its zones has not signed.
 *
 * Invariants
 *   covers-new           New steering is published only when every signed zone covers it, as it is in force or waits.
 *   covers-served        Without new steering, a signed zone is published only if it covers the steering in force.
 *   unsignable-refuses   A zone that cannot be signed for new steering refuses it. One that is being signed delays
 *                        it.
 *   room-for-renewals    A zone for which the table has no room holds up no renewal, and no zones that together are
 *                        smaller than it.
 */
import { isHidden } from "../base/alias-id.ts";
import type { Fault } from "../base/faults.ts";
import { served } from "../planning/state.ts";
import type { DesiredState } from "../resource/types.ts";
import { policyVersion } from "../sign/variants.ts";
import type { ReadyZone } from "../table/packed-zone.ts";
import type { SignedFacts } from "../table/signed-facts.ts";
import type { ControlCore, CoreView, ZoneRecord } from "./state.ts";

type Versions = SignedFacts["versions"];

/** Null for a zone without signed answers of policies. */
export function versionsOf(zone: ReadyZone | null): Versions | null {
  const versions = zone?.signing?.facts.versions;
  return versions === undefined || Object.keys(versions).length === 0 ? null : versions;
}

/** A zone with a policy that the state lacks cannot be signed for it. The table refuses the reference. */
function covers(versions: Versions | null | undefined, state: DesiredState): boolean {
  const entries = Object.entries(versions ?? {});
  return (
    entries.some(([id]) => !hasPolicy(state, id)) ||
    entries.every(([id, signed]) => signed.includes(policyVersion(state, id)))
  );
}

const policyIds = new WeakMap<object, ReadonlySet<string>>();

export function hasPolicy({ policies }: Pick<DesiredState, "policies">, id: string): boolean {
  const ids = policyIds.get(policies) ?? new Set(policies.map((one) => one.id));
  policyIds.set(policies, ids);
  return ids.has(id);
}

/** covers-served */
export function coversServed(core: CoreView, { zone, waiting }: ZoneRecord): boolean {
  const versions = versionsOf(waiting);
  if (versions === null) return true;
  if (core.policies.size > 0 || core.saved !== null) return covers(versions, served(core).desired);
  // A start has found a table, but not what it steers by. The zone in that table covers it.
  const inForce = core.signedVersions.get(zone.apex);
  return Object.entries(versions).every(([id, signed]) =>
    inForce?.[id]?.every((one) => signed.includes(one)),
  );
}

/** Whether a zone that another server has signed fits the steering that is wanted, or that in force. */
export function canBeServed(
  core: CoreView,
  policies: readonly string[],
  versions: Versions,
): boolean {
  // Hidden policies may follow from the zone itself, so it is taken, and waits for them.
  const own = policies.filter((id) => !isHidden(id));
  const signed = Object.fromEntries(Object.entries(versions).filter(([id]) => !isHidden(id)));
  return [core.desired, served(core).desired, ...core.heldBack].some(
    (state) => own.every((id) => hasPolicy(state, id)) && covers(signed, state),
  );
}

/** covers-new, unsignable-refuses: what keeps the wanted steering from the table; null if nothing does. */
export function unsignedSteering(core: CoreView): Fault | "signing" | null {
  let found: "signing" | null = null;
  for (const apex of uncoveredZones(core)) {
    const fault = core.signingFaults.get(apex);
    if (fault !== undefined) return fault;
    found = "signing";
  }
  return found;
}

/**
 * room-for-renewals: what is tried after these zones were refused together: the most that each of the others
 * outweighs, else the signed ones, then their smaller half. Halving all would fill the table with a part of a large
 * change, and leave no room for renewals.
 */
export function fewerZones(refused: readonly ZoneRecord[]): ZoneRecord[] {
  const all = bySize(refused);
  let [count, total] = [0, 0];
  for (const [i, { size }] of all.entries()) {
    if (size > total) count = i;
    total += size;
  }
  const signed = all.filter(({ record }) => record.waiting!.signing);
  const half = signed.length < all.length ? signed.length : signed.length >> 1;
  return (count > 0 ? all.slice(0, count) : signed.slice(0, half)).map(({ record }) => record);
}

/** The smallest first, with the octets that each adds to the table. Of a small zone in a pack that is an estimate. */
export function bySize(records: readonly ZoneRecord[]) {
  const sizeOf = (zone: ReadyZone): number =>
    "shards" in zone ? zone.shards.at.at(-1)! : 256 * zone.ownerCount;
  return records
    .map((record) => ({ record, size: sizeOf(record.waiting!) }))
    .sort((a, b) => a.size - b.size);
}

/** The signed zones that the wanted steering waits for. */
export function* uncoveredZones(
  core: CoreView,
  state = core.desired,
): Generator<string, undefined> {
  for (const apex of [...core.signedVersions.keys(), ...core.zones.signed.keys()]) {
    const record = core.zones.get(apex);
    if (record === undefined || record.expired) continue;
    if (!covers(latestVersions(core, record), state)) yield apex;
  }
}

/** Of one of `uncoveredZones`: the policies that it is not signed for. */
export function uncoveredPolicies(core: CoreView, apex: string, state: DesiredState): string[] {
  const entries = Object.entries(latestVersions(core, core.zones.get(apex)!) ?? {});
  return entries.flatMap(([id, signed]) => (signed.includes(policyVersion(state, id)) ? [] : id));
}

const latestVersions = (core: CoreView, { zone, waiting }: ZoneRecord) =>
  waiting ? versionsOf(waiting) : core.signedVersions.get(zone.apex);

/** The zone has been published, or has left the table (null). */
export function noteSigned(core: ControlCore, apex: string, zone: ReadyZone | null): void {
  const versions = versionsOf(zone);
  if (versions !== null) core.signedVersions.set(apex, versions);
  else if (core.signedVersions.size > 0) core.signedVersions.delete(apex);
}
