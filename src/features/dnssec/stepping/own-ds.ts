// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the DS of a zone whose parent is a primary zone of this server, as a registry does that follows CDS.
 *
 * Invariants
 *   own-keys-only    DS records of other keys stay. A set with none of ours is not touched.
 *   delegated-here   The first DS needs a delegation to the parent's own name servers. Otherwise a copy of
 *                    a zone that others serve would make that zone bogus.
 */
import { Type } from "../../../dns/iana.ts";
import { equalName, lowerName, nameFromText } from "../../../dns/names.ts";
import { get16 } from "../../../dns/sink.ts";
import { digest } from "../../../keys/key-pair.ts";
import { isPrimary } from "../../../resource/roles.ts";
import { awaitsParent } from "../../../sign/key-phases.ts";
import { DS_SHA256, dnskeyOf, dsRdata } from "../../../sign/key-records.ts";
import { type KeyState, specOf } from "../../../sign/key-state.ts";
import type { PublicKey } from "../../../sign/types.ts";
import { keyScope } from "../../../store/key-rows.ts";
import { baseOf as tagOf } from "../../../store/zone-rows.ts";
import type { RRset } from "../../../zone/records.ts";
import type { Base } from "./context.ts";
import { isDsOf } from "./parent.ts";
import type { Tools } from "./tools.ts";

const RETRY_SECS = 60;

/** `state` is the one in the store at `base`. Returns the seconds until the zone needs a look for this. */
export async function keepOwnDs(
  t: Tools,
  apex: string,
  state: KeyState,
  base: Base,
): Promise<number> {
  const found = findChange(t, apex, state);
  if (found === null) return Number.POSITIVE_INFINITY;
  const { parent, set, tag } = found;
  const { transfer, log } = t.s.host;
  const { outcome, reason } = await transfer.change(parent, {
    serial: null,
    sets: [set],
    expected: [{ owner: set.owner, type: set.type, tag }],
    records: [],
    by: `the keys of ${apex}`,
    also: { ...base, reads: [{ scope: keyScope(apex), prefix: "" }], writes: [] },
  });
  if (outcome !== "done") {
    log.warn({ zone: apex, parent, reason }, "the DS cannot be changed in the parent zone");
    return RETRY_SECS;
  }
  t.askedAt.set(apex, 0);
  return 1;
}

function findChange(t: Tools, apex: string, state: KeyState) {
  const { policy } = state;
  const parent = t.parents.ownOf(apex, policy);
  if (parent === null || policy.providers.length > 0) return null;
  if (!isPrimary(t.s.zoneOf(parent)!) || !isSigned(t, parent)) return null;
  if (!state.isLeaving && !isSigned(t, apex)) return null;
  const owner = nameFromText(apex)!;
  const present = t.secondaries.rrset(parent, owner, Type.DS);
  if (present === null) return null;
  // A restore of the parent may bring back the DS of a key that has left since. Only its tag is known.
  const isFirst = present.rdatas.every((ds) => isOfRemovedKey(ds, state));
  if (isFirst && !isDelegatedHere(t, parent, owner)) return null;
  const rdatas = changedDs(owner, state, isFirst ? [] : present.rdatas);
  if (rdatas === null) return null;
  const ttl = isFirst ? policy.dnskeyTtlSecs : present.ttlSecs;
  const set: RRset = { owner, type: Type.DS, ttl, rdatas };
  const before = { ...set, ttl: present.ttlSecs, rdatas: present.rdatas };
  return { parent, set, tag: tagOf(before.rdatas.length === 0 ? null : before) };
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
  const isTrusted = state.keys.some((key) => key.signsKeys && hasDs(key));
  if (present.length > 0 && !(isTrusted && awaitsParent(state))) return null;
  const leaving = state.keys.filter(({ side }) => state.isLeaving || side === "old");
  const kept = present.filter((ds) => !leaving.some((key) => isDsOf(ds, apex, key)));
  const added = specOf(state).keys.filter((key) => key.isForParent && !hasDs(key));
  if (added.length === 0 && kept.length === present.length) return null;
  return [...kept, ...added.map((key) => dsRdata(apex, dnskeyOf(key), DS_SHA256, digest))];
}
