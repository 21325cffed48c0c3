// SPDX-License-Identifier: Apache-2.0
/**
 * Maintains the DS records of a zone whose parent is a primary zone of this server, as a registry
 * would that follows CDS records. It also keeps their "origins" in the store: which DS records
 * Azimuth has added, and which the operator has, as lists of RDATA in hexadecimal. The keys of a
 * zone are "handed over" when another signer has taken the zone with them.
 *
 * Invariants
 *   own-keys-only    DS records of other keys stay. A set with none of ours is not touched.
 *   delegated-here   The first DS needs a delegation to the parent's own name servers. Otherwise a copy of
 *                    a zone that others serve would make that zone bogus.
 *   goes-with-zone   A DS that Azimuth has added is removed with its zone, or validators would reject that
 *                    zone at its next provider. It returns with the zone, also beside the DS of other keys.
 *                    It stays if the keys were handed over, because the next signer uses them.
 */
import { sameValue } from "../../../base/common/same-value.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { equalName, lowerName, nameFromText } from "../../../dns/protocol/names.ts";
import { get16 } from "../../../dns/protocol/sink.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { digest } from "../../../runtime/keys/key-pair.ts";
import { awaitsParent } from "../../../serving/sign/key-phases.ts";
import { DS_SHA256, dnskeyOf, dsRdata } from "../../../serving/sign/key-records.ts";
import { type KeyState, signingSpecFromState } from "../../../serving/sign/key-state.ts";
import type { PublicKey } from "../../../serving/sign/types.ts";
import { keyScope } from "../../../state/store/key-rows.ts";
import {
  type DsOrigins,
  putDsOrigins,
  readDsOrigins,
  warnOfRemainingDs,
} from "../../../state/store/own-ds-rows.ts";
import { baseOf as tagOf } from "../../../state/store/zone-rows.ts";
import { isPrimary } from "../../../steering/resource/roles.ts";
import { type Base, submitKeyWrites } from "./context.ts";
import { isDsOf } from "./parent.ts";
import type { Tools } from "./tools.ts";

const NEVER = Number.POSITIVE_INFINITY;
const RETRY_SECS = 60;
/** The delay until the next check of a removed zone whose parent is not served yet. */
const PARENT_WAIT_SECS = 5;

interface Delegation {
  readonly apex: string;
  readonly parent: string;
  /** The DS RRset as the parent serves it; without records if it has none. */
  readonly ds: RRset;
}

interface DsChange {
  readonly ds: RRset;
  /** The origins of the records after the change. */
  readonly origins: DsOrigins;
}

const toHex = (rdata: Uint8Array): string => Buffer.from(rdata).toString("hex");

/**
 * Adds, replaces or removes the zone's DS in its parent, as `state` asks. `state` is the key state
 * in the store at `base`, the version that changes are checked against. Returns the seconds until
 * the DS must be checked again; 1 after a write.
 */
export async function maintainOwnDs(
  tools: Tools,
  apex: string,
  state: KeyState,
  base: Base,
): Promise<number> {
  const { host, zoneOf } = tools.shared;
  const parent = tools.parents.ownOf(apex, state.policy);
  // A zone with other providers needs their DS records too, so it is left to the operator.
  if (parent === null || state.policy.providers.length > 0) return NEVER;
  if (!isPrimary(zoneOf(parent)!)) return NEVER;

  const isRemoved = zoneOf(apex) === undefined;
  const owner = nameFromText(apex)!;
  // `secondaries.rrset` reads a zone as this server itself serves it.
  const present = tools.secondaries.rrset(parent, owner, Type.DS);
  if (present === null) return isRemoved ? PARENT_WAIT_SECS : NEVER;

  const ds = { owner, type: Type.DS, ttl: present.ttlSecs, rdatas: present.rdatas };
  const delegation = { apex, parent, ds };
  const stored = readDsOrigins(host.store.reader, apex);
  const origins = updateOrigins(ds, state, stored);
  const change = isRemoved
    ? planWithdrawal(ds, state, origins)
    : planUpdate(tools, delegation, state, origins);
  if (change !== null) return changeParent(tools, delegation, change, base);

  if (!sameValue(origins, stored)) {
    await submitKeyWrites(host, base, [putDsOrigins(apex, origins)]);
    return 1;
  }
  if (isRemoved) for (const line of warnOfRemainingDs(apex, origins)) host.log.warn(line);
  return NEVER;
}

/**
 * Replaces the DS RRset in the parent, and stores the origins in the same transaction (`also`). It
 * conflicts if the RRset (`expected`) or the key state (`reads`) has changed meanwhile.
 */
async function changeParent(
  tools: Tools,
  { apex, parent, ds: before }: Delegation,
  { ds, origins }: DsChange,
  base: Base,
): Promise<number> {
  const { transfer, log } = tools.shared.host;
  const reads = [{ scope: keyScope(apex), prefix: "" }];
  const { outcome, reason } = await transfer.change(parent, {
    serial: null,
    sets: [ds],
    expected: [{ owner: ds.owner, type: ds.type, tag: tagOf(before) }],
    records: [],
    by: `the keys of ${apex}`,
    also: { ...base, reads, writes: [putDsOrigins(apex, origins)] },
  });

  if (outcome === "conflict") return 1;
  if (outcome !== "done") {
    log.warn({ zone: apex, parent, reason }, "the DS cannot be changed in the parent zone");
    return RETRY_SECS;
  }

  // The time 0 makes a query to the parent due at once.
  tools.askedAt.set(apex, 0);
  return 1;
}

/** Each present DS of the zone's keys that Azimuth has not added is the operator's. */
function updateOrigins({ owner, rdatas }: RRset, { keys }: KeyState, stored: DsOrigins): DsOrigins {
  const ownDs = rdatas.filter((ds) => keys.some((key) => isDsOf(ds, owner, key))).map(toHex);
  const byOperator = ownDs.filter((ds) => !stored.byAzimuth.includes(ds));
  return { ...stored, byOperator };
}

/**
 * Removes Azimuth's DS records of a removed zone, unless its keys were handed over
 * (goes-with-zone).
 */
function planWithdrawal(ds: RRset, state: KeyState, origins: DsOrigins): DsChange | null {
  const rdatas = ds.rdatas.filter((rdata) => !origins.byAzimuth.includes(toHex(rdata)));
  if (state.isHandedOver || rdatas.length === ds.rdatas.length) return null;
  return { ds: { ...ds, rdatas }, origins: { ...origins, byAzimuth: [], isWithdrawn: true } };
}

/**
 * Plans the DS of a zone that is served; null if nothing is to change. The parent must be signed,
 * and so must the zone, unless it is leaving (`dnssec: off`). A first DS, or one that returns after
 * it was removed with its zone (`isWithdrawn`), needs a delegation to this server (delegated-here).
 * Any other change needs a set that already has a DS of ours (own-keys-only), and a phase of a
 * rollover that waits for the parent.
 */
function planUpdate(
  tools: Tools,
  { apex, parent, ds }: Delegation,
  state: KeyState,
  origins: DsOrigins,
): DsChange | null {
  if (!isSigned(tools, parent) || (!state.isLeaving && !isSigned(tools, apex))) return null;

  // This is the first DS if the parent has none, or only those of removed keys. A restore of the
  // parent from a backup may bring such records back.
  const isFirstDs = ds.rdatas.every((rdata) => isOfRemovedKey(rdata, state));
  const mustReturn = origins.isWithdrawn && !hasDsOfSigningKey(ds, state);
  const isWanted =
    isFirstDs || mustReturn
      ? isDelegatedHere(tools, parent, ds.owner)
      : hasDsOfSigningKey(ds, state) && awaitsParent(state);
  const rdatas = isWanted ? computeNextDs(ds.owner, state, isFirstDs ? [] : ds.rdatas) : null;
  if (rdatas === null) return null;

  const [before, after] = [ds.rdatas.map(toHex), rdatas.map(toHex)];
  return {
    ds: { ...ds, ttl: isFirstDs ? state.policy.dnskeyTtlSecs : ds.ttl, rdatas },
    /** A record that this change adds is Azimuth's. The others keep their origin. */
    origins: {
      byAzimuth: after.filter((hex) => origins.byAzimuth.includes(hex) || !before.includes(hex)),
      byOperator: after.filter((hex) => origins.byOperator.includes(hex)),
    },
  };
}

function hasDsOfSigningKey({ owner, rdatas }: RRset, { keys }: KeyState): boolean {
  return keys.some((key) => key.signsKeys && rdatas.some((ds) => isDsOf(ds, owner, key)));
}

/** Of removed keys only the tags are known. A tag that a present key has too does not count. */
function isOfRemovedKey(ds: Uint8Array, { keys, removed }: KeyState): boolean {
  // A DS begins with the tag of its key.
  const hasTag = ({ tag }: Pick<PublicKey, "tag">): boolean => tag === get16(ds, 0);
  return removed.some(hasTag) && !keys.some(hasTag);
}

function isSigned({ shared }: Tools, apex: string): boolean {
  const { factsOf, faultOf } = shared.host.loop.signing;
  return Boolean(factsOf(apex)?.windows.length) && faultOf(apex) === null;
}

/** Whether the child is delegated only to name servers of the parent itself (delegated-here). */
function isDelegatedHere({ secondaries }: Tools, parent: string, child: Uint8Array): boolean {
  const listNameServers = (name: Uint8Array) =>
    secondaries.rrset(parent, name, Type.NS)!.rdatas.map((name) => lowerName(name));
  const [parentServers, childServers] = [
    listNameServers(nameFromText(parent)!),
    listNameServers(child),
  ];
  return (
    childServers.length > 0 &&
    childServers.every((name) =>
      parentServers.some((parentServer) => equalName(parentServer, name)),
    )
  );
}

/**
 * Computes the DS records that the state asks for, keeping those of other keys (own-keys-only).
 * Null if nothing changes.
 */
function computeNextDs(
  apex: Uint8Array,
  state: KeyState,
  present: readonly Uint8Array[],
): Uint8Array[] | null {
  const hasDs = (key: PublicKey): boolean => present.some((ds) => isDsOf(ds, apex, key));
  // The DS of the old keys of a rollover goes, and with `dnssec: off` that of all keys.
  const leaving = state.keys.filter(({ side }) => state.isLeaving || side === "old");
  const kept = present.filter((ds) => !leaving.some((key) => isDsOf(ds, apex, key)));
  // `isForParent` marks the keys that should have a DS now.
  const added = signingSpecFromState(state).keys.filter((key) => key.isForParent && !hasDs(key));
  if (added.length === 0 && kept.length === present.length) return null;
  return [...kept, ...added.map((key) => dsRdata(apex, dnskeyOf(key), DS_SHA256, digest))];
}
