// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps signed zones and steering in step. An answer without a signature is SERVFAIL, so a table must
 * never have a policy that can give an answer which one of its zones has not signed.
 *
 * A policy's "version" identifies the answers that it can give. Example: an endpoint is added to a
 * pool. The zone is signed for the old and the new version of the policy, and the steering waits for that.
 *
 * Invariants
 *   covers-new           New steering is published only when every signed zone covers it, in its latest version.
 *   covers-served        Without new steering, a signed zone is published only if it covers the steering in force.
 *   unsignable-refuses   A zone that cannot be signed for new steering refuses it. One that is being signed delays
 *                        it.
 *   room-for-renewals    A zone that does not fit into the table delays no renewal of signatures. Nor does it
 *                        delay other zones that together are smaller than it.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import { computePolicyVersion } from "../../serving/sign/variants.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { ControlCore, CoreView, ZoneRecord } from "./state.ts";

/** By policy id: the versions of that policy that a zone has signatures for. */
type Versions = SignedFacts["versions"];

/** Returns null if the zone has no signed steered answers. */
function readSignedVersions(zone: ReadyZone | null): Versions | null {
  const versions = zone?.signing?.facts.versions;
  return versions === undefined || Object.keys(versions).length === 0 ? null : versions;
}

/**
 * Whether a zone that is signed for `versions` covers the steering of `state`. A zone without such
 * versions covers any.
 */
function covers(versions: Versions | null | undefined, state: DesiredState): boolean {
  const entries = Object.entries(versions ?? {});

  // Waiting cannot help a zone that names a missing policy. It passes here, and the table refuses the reference.
  if (entries.some(([id]) => !hasPolicy(state, id))) return true;
  return entries.every(([id, signed]) => signed.includes(computePolicyVersion(state, id)));
}

/** Caches the ids of each list of policies. */
const policyIds = new WeakMap<object, ReadonlySet<string>>();

export function hasPolicy({ policies }: Pick<DesiredState, "policies">, id: string): boolean {
  const ids = policyIds.get(policies) ?? new Set(policies.map((policy) => policy.id));
  policyIds.set(policies, ids);
  return ids.has(id);
}

/** Whether the waiting version of the zone covers the steering in force (covers-served). */
export function coversServed(core: CoreView, { zone, waiting }: ZoneRecord): boolean {
  const versions = readSignedVersions(waiting);
  if (versions === null) return true;
  // In the usual case the core knows the steering in force: it has planned the policies, or has
  // restored the saved steering.
  if (core.policies.size > 0 || core.saved !== null)
    return covers(versions, servingConfiguration(core).desired);

  // Otherwise the steering of the saved table is unknown. But the served zone covers it, so it is
  // enough that the new version is signed for every policy version that the served one is.
  const servedVersions = core.signedVersions.get(zone.apex);
  return Object.entries(versions).every(([id, signed]) =>
    servedVersions?.[id]?.every((version) => signed.includes(version)),
  );
}

/** Whether the version of the zone in the table covers the wanted steering. */
export function coversWanted({ signedVersions, desired }: CoreView, apex: string): boolean {
  return covers(signedVersions.get(apex), desired);
}

/**
 * Whether a zone that another server has signed covers the wanted steering, the one in force, or
 * one that is held back for signatures.
 */
export function canBeServed(
  core: CoreView,
  policies: readonly string[],
  versions: Versions,
): boolean {
  // Hidden policies are generated from the zone's own ALIAS records, so they may not exist yet.
  // They are ignored here, and the zone waits for them later.
  const visiblePolicies = policies.filter((id) => !isHidden(id));
  const signed = Object.fromEntries(Object.entries(versions).filter(([id]) => !isHidden(id)));

  return [core.desired, servingConfiguration(core).desired, ...core.heldBack].some(
    (state) => visiblePolicies.every((id) => hasPolicy(state, id)) && covers(signed, state),
  );
}

/** Why a zone cannot be signed for the new steering, if there is such a zone. */
export function findSigningFault(core: CoreView): Fault | undefined {
  return listUncoveredZones(core)
    .map((apex) => core.signingFaults.get(apex))
    .find(Boolean);
}

/** Whether zones lack signatures for the new steering, and may still get them. */
export function awaitsSignatures(core: CoreView): boolean {
  const uncovered = [...listUncoveredZones(core)];
  return uncovered.length > 0 && !uncovered.some((apex) => core.signingFaults.has(apex));
}

/**
 * Chooses the zones to try again after `refused` did not fit into the table together
 * (room-for-renewals). It sorts them by size, looks for the last zone that is larger than all
 * before it together, and takes those before it. If there is none, it takes the signed zones, or
 * their smaller half if all are signed. Simply halving would fill the table with a part of a large
 * change, and leave no room for renewals.
 *
 * Example: of zones with 1, 1, 50 and 60 MiB it takes the first three, since 60 > 52. If these are refused too, it takes
 * the first two. Of four unsigned zones of equal size it takes none.
 */
export function chooseZonesToRetry(refused: readonly ZoneRecord[]): ZoneRecord[] {
  const sorted = sortWaitingBySize(refused);

  let smallerCount = 0;
  let sizeSoFar = 0;
  for (const [index, { size }] of sorted.entries()) {
    if (size > sizeSoFar) smallerCount = index;
    sizeSoFar += size;
  }
  if (smallerCount > 0) return sorted.slice(0, smallerCount).map(({ record }) => record);

  const signed = sorted.filter(({ record }) => record.waiting!.signing);
  const count = signed.length < sorted.length ? signed.length : Math.floor(signed.length / 2);
  return signed.slice(0, count).map(({ record }) => record);
}

/** Sorts waiting zones by the octets that each adds to the table, smallest first. Packed zones are estimated. */
export function sortWaitingBySize(records: readonly ZoneRecord[]) {
  // The last offset of the shards is their total size. A packed zone has no shards, and is
  // estimated at 256 octets a name.
  const measure = (zone: ReadyZone): number =>
    "shards" in zone ? zone.shards.at.at(-1)! : 256 * zone.ownerCount;
  return records
    .map((record) => ({ record, size: measure(record.waiting!) }))
    .sort((a, b) => a.size - b.size);
}

/** Yields the signed zones that do not cover the steering of `state`. A zone may come twice. */
export function* listUncoveredZones(
  core: CoreView,
  state = core.desired,
): Generator<string, undefined> {
  // These are the zones with a signed version in the table, and those with one that waits.
  for (const apex of [...core.signedVersions.keys(), ...core.zones.signed.keys()]) {
    const record = core.zones.get(apex);
    if (record === undefined || record.expired) continue;
    if (!covers(readLatestVersions(core, record), state)) yield apex;
  }
}

/** For a zone of `listUncoveredZones`: the policies that it is not signed for. */
export function listUncoveredPolicies(core: CoreView, apex: string, state: DesiredState): string[] {
  const entries = Object.entries(readLatestVersions(core, core.zones.get(apex)!) ?? {});
  return entries
    .filter(([id, signed]) => !signed.includes(computePolicyVersion(state, id)))
    .map(([id]) => id);
}

/** The policy versions that the waiting version is signed for, or else the served one. */
const readLatestVersions = (core: CoreView, { zone, waiting }: ZoneRecord) =>
  waiting ? readSignedVersions(waiting) : core.signedVersions.get(zone.apex);

/** Records the policy versions that a published zone is signed for. */
export function noteSignedVersions(core: ControlCore, apex: string, zone: ReadyZone): void {
  const versions = readSignedVersions(zone);
  if (versions !== null) core.signedVersions.set(apex, versions);
  else if (core.signedVersions.size > 0) core.signedVersions.delete(apex);
}
