// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the DS of a zone whose parent is a primary zone of this server, as a registry does that follows CDS.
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
import { type KeyState, specOf } from "../../../serving/sign/key-state.ts";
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
import { type Base, submit } from "./context.ts";
import { type Delegation, wasAddedByAzimuth } from "./ds-origin.ts";
import { isDsOf } from "./parent.ts";
import type { Tools } from "./tools.ts";

const NEVER = Number.POSITIVE_INFINITY;
const RETRY_SECS = 60;
/** Until the next look at a removed zone whose parent is not served yet. */
const PARENT_WAIT_SECS = 5;

interface DsChange {
  readonly ds: RRset;
  /** As they are afterwards. */
  readonly origins: DsOrigins;
}

const toHex = (rdata: Uint8Array): string => Buffer.from(rdata).toString("hex");

/** `state` is the one in the store at `base`. Returns the seconds until the zone needs a look for this. */
export async function keepOwnDs(
  t: Tools,
  apex: string,
  state: KeyState,
  base: Base,
): Promise<number> {
  const { host, zoneOf } = t.s;
  const parent = t.parents.ownOf(apex, state.policy);
  if (parent === null || state.policy.providers.length > 0) return NEVER;
  if (!isPrimary(zoneOf(parent)!)) return NEVER;

  const isRemoved = zoneOf(apex) === undefined;
  const owner = nameFromText(apex)!;
  const present = t.secondaries.rrset(parent, owner, Type.DS);
  if (present === null) return isRemoved ? PARENT_WAIT_SECS : NEVER;

  const ds = { owner, type: Type.DS, ttl: present.ttlSecs, rdatas: present.rdatas };
  const delegation = { apex, parent, ds };
  const stored = readDsOrigins(host.store.reader, apex);
  const origins = await updateOrigins(t, delegation, state, stored);
  const change = isRemoved
    ? planWithdrawal(ds, state, origins)
    : planUpdate(t, delegation, state, origins);
  if (change !== null) return changeParent(t, delegation, change, base);

  // The history that shows the origin of a DS is overwritten in time.
  if (!sameValue(origins, stored)) {
    await submit(host, base, [putDsOrigins(apex, origins)]);
    return 1;
  }
  if (isRemoved) for (const line of warnOfRemainingDs(apex, origins)) host.log.warn(line);
  return NEVER;
}

async function changeParent(
  t: Tools,
  { apex, parent, ds: before }: Delegation,
  { ds, origins }: DsChange,
  base: Base,
): Promise<number> {
  const { transfer, log } = t.s.host;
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
  t.askedAt.set(apex, 0);
  return 1;
}

/** Adds the records of the zone's keys that are not listed yet, and drops those that the operator has deleted. */
async function updateOrigins(
  t: Tools,
  delegation: Delegation,
  { keys, policy }: KeyState,
  stored: DsOrigins,
): Promise<DsOrigins> {
  const { owner, rdatas } = delegation.ds;
  const ofKeys = rdatas.filter((ds) => keys.some((key) => isDsOf(ds, owner, key))).map(toHex);
  const { byAzimuth } = stored;
  const byOperator = stored.byOperator.filter((ds) => ofKeys.includes(ds));
  const unlisted = ofKeys.filter((ds) => !byAzimuth.includes(ds) && !byOperator.includes(ds));
  if (unlisted.length === 0) return { ...stored, byOperator };

  return (await wasAddedByAzimuth(t, delegation, policy.dnskeyTtlSecs))
    ? { byAzimuth: [...byAzimuth, ...unlisted], byOperator }
    : { byAzimuth, byOperator: [...byOperator, ...unlisted] };
}

/** goes-with-zone */
function planWithdrawal(ds: RRset, state: KeyState, origins: DsOrigins): DsChange | null {
  const rdatas = ds.rdatas.filter((rdata) => !origins.byAzimuth.includes(toHex(rdata)));
  if (state.isHandedOver || rdatas.length === ds.rdatas.length) return null;
  return { ds: { ...ds, rdatas }, origins: { ...origins, byAzimuth: [], isWithdrawn: true } };
}

function planUpdate(
  t: Tools,
  { apex, parent, ds }: Delegation,
  state: KeyState,
  origins: DsOrigins,
): DsChange | null {
  if (!isSigned(t, parent) || (!state.isLeaving && !isSigned(t, apex))) return null;

  // A restore of the parent may bring back the DS of a key that has left since. Only its tag is known.
  const isFirst = ds.rdatas.every((rdata) => isOfRemovedKey(rdata, state));
  const isWanted =
    isFirst || (origins.isWithdrawn && !isTrusted(ds, state))
      ? isDelegatedHere(t, parent, ds.owner)
      : isTrusted(ds, state) && awaitsParent(state);
  const rdatas = isWanted ? changedDs(ds.owner, state, isFirst ? [] : ds.rdatas) : null;
  if (rdatas === null) return null;

  const [before, after] = [ds.rdatas.map(toHex), rdatas.map(toHex)];
  return {
    ds: { ...ds, ttl: isFirst ? state.policy.dnskeyTtlSecs : ds.ttl, rdatas },
    origins: {
      byAzimuth: after.filter((hex) => origins.byAzimuth.includes(hex) || !before.includes(hex)),
      byOperator: after.filter((hex) => origins.byOperator.includes(hex)),
    },
  };
}

function isTrusted({ owner, rdatas }: RRset, { keys }: KeyState): boolean {
  return keys.some((key) => key.signsKeys && rdatas.some((ds) => isDsOf(ds, owner, key)));
}

function isOfRemovedKey(ds: Uint8Array, { keys, removed }: KeyState): boolean {
  const hasTag = ({ tag }: Pick<PublicKey, "tag">): boolean => tag === get16(ds, 0);
  return removed.some(hasTag) && !keys.some(hasTag);
}

function isSigned({ s }: Tools, apex: string): boolean {
  const { factsOf, faultOf } = s.host.loop.signing;
  return Boolean(factsOf(apex)?.windows.length) && faultOf(apex) === null;
}

/** delegated-here */
function isDelegatedHere({ secondaries }: Tools, parent: string, child: Uint8Array): boolean {
  const serversAt = (name: Uint8Array) =>
    secondaries.rrset(parent, name, Type.NS)!.rdatas.map((one) => lowerName(one));
  const [own, named] = [serversAt(nameFromText(parent)!), serversAt(child)];
  return named.length > 0 && named.every((name) => own.some((one) => equalName(one, name)));
}

/** own-keys-only. The DS records that the state asks for; null if the present ones stay. */
function changedDs(
  apex: Uint8Array,
  state: KeyState,
  present: readonly Uint8Array[],
): Uint8Array[] | null {
  const hasDs = (key: PublicKey): boolean => present.some((ds) => isDsOf(ds, apex, key));
  const leaving = state.keys.filter(({ side }) => state.isLeaving || side === "old");
  const kept = present.filter((ds) => !leaving.some((key) => isDsOf(ds, apex, key)));
  const added = specOf(state).keys.filter((key) => key.isForParent && !hasDs(key));
  if (added.length === 0 && kept.length === present.length) return null;
  return [...kept, ...added.map((key) => dsRdata(apex, dnskeyOf(key), DS_SHA256, digest))];
}
