// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the endpoints from outside of signed names as they are signed, while signatures for
 * others take long or do not come. Steering is published as a whole, so all of it would wait otherwise.
 *
 * Invariants
 *   S1  Only what was looked up is kept. A change of the configuration waits or is refused, as always.
 *   S2  The states that are held back stay known to the core, so that zones are signed for them, and taken.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { uncoveredPolicies, uncoveredZones } from "../../reconciler/core/signed-zones.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { markPending } from "../../steering/discovery/pools.ts";
import { served } from "../../steering/planning/state.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { byCode } from "../../steering/resource/decode/decode-rows.ts";
import { policiesIn } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Endpoint, Pool } from "../../steering/resource/types.ts";

export interface SignedKeeper {
  /** The last step of making a state. */
  keep(state: DesiredState): DesiredState;
  /** True if `keep` may give something else by now. */
  tick(): boolean;
  /** The zones whose endpoints are kept. */
  zones(): readonly string[];
  /** Other zones with steered names that get the kept endpoints too. */
  sharing(): readonly string[];
  /** Some are kept, and their signatures may only be late. */
  isLate(): boolean;
}

export interface SignedKeeperOptions {
  readonly core: CoreView;
  readonly hasNewSteering: () => boolean;
  /** S2 */
  readonly holdBack: (states: readonly DesiredState[]) => void;
  /** Another server signs the zone. */
  readonly isReceived: (apex: string) => boolean;
  /** It has a job that may take many seconds. */
  readonly isBusy: (apex: string) => boolean;
  /** Its signatures are known not to come. */
  readonly isCutOff: (apex: string) => boolean;
  readonly now: () => number;
}

/** Signatures usually come sooner, and new endpoints are probed meanwhile. Milliseconds. */
export const SIGNATURES_WAIT_MS = 10_000;
/** A job that signs only the new endpoints has ended by then. Milliseconds. */
const BUSY_WAIT_MS = 400;
/** A signer may be some changes behind this server. */
const HELD_BACK_MAX = 4;

export function createSignedKeeper(options: SignedKeeperOptions): SignedKeeper {
  const { core, isReceived, isBusy, hasNewSteering, holdBack, now } = options;
  const isHopeless = (apex: string) => core.signingFaults.has(apex) || options.isCutOff(apex);
  let waitsSince: number | null = null;
  let isKeeping = false;
  let zones: readonly string[] = [];
  let sharing: readonly string[] = [];
  let seen = "";
  const isOutOfReach = (apex: string): boolean =>
    isReceived(apex) ||
    isBusy(apex) ||
    core.signingFaults.get(apex)?.key.startsWith("DNSSEC_KEY_") === true;
  const lacking = (state: DesiredState): string[] => [
    ...new Set(uncoveredZones(core, state).filter(isOutOfReach)),
  ];
  const coverage = (): string => JSON.stringify(core.heldBack.map(lacking));
  return {
    keep(state) {
      const waiting = isKeeping ? lacking(state) : [];
      const earlier = core.heldBack.filter((one) => one !== state);
      isKeeping = waiting.length > 0;
      holdBack(isKeeping ? [state, ...earlier].slice(0, HELD_BACK_MAX) : []);
      [zones, sharing, seen] = [[], [], coverage()];
      const ids = waiting.flatMap((apex) => uncoveredPolicies(core, apex, state));
      for (const old of isKeeping
        ? new Set([...earlier, core.desired, served(core).desired])
        : []) {
        const kept = withEndpointsOf(old, state, ids);
        if (lacking(kept).length > 0) continue;
        zones = waiting;
        sharing = zonesWithOtherPools(state, kept).filter((apex) => !waiting.includes(apex));
        return kept;
      }
      return state;
    },
    tick() {
      if (isKeeping) return coverage() !== seen;
      const apex = hasNewSteering() ? uncoveredZones(core).find(isOutOfReach) : undefined;
      waitsSince = apex === undefined ? null : (waitsSince ?? now());
      if (apex === undefined) return false;
      const waitMs = isBusy(apex) ? BUSY_WAIT_MS : SIGNATURES_WAIT_MS;
      isKeeping = isHopeless(apex) || now() >= waitsSince! + waitMs;
      if (isKeeping) waitsSince = null;
      return isKeeping;
    },
    zones: () => zones,
    sharing: () => sharing,
    isLate: () => zones.length > 0 && !zones.some(isHopeless),
  };
}

export function zonesWithOtherPools(state: DesiredState, kept: DesiredState): string[] {
  const others = kept.pools.filter((pool) => !sameValue(pool, resourceOf(state.pools, pool.id)));
  const byId = new Map(state.policies.map((one) => [one.id, one]));
  const users = state.policies.filter((policy) => {
    const { pools } = reachOf(policy, byId);
    return others.some(({ id }) => pools.has(id));
  });
  const ids = new Set(users.map(({ id }) => id));
  return Iterator.from(state.zones)
    .filter(({ steered }) => policiesIn(steered).some((policy) => ids.has(policy)))
    .map(({ apex }) => apex)
    .toArray();
}

/** `state`, in which these policies have the endpoints from outside that they have in `old`. */
function withEndpointsOf(
  old: DesiredState,
  state: DesiredState,
  ids: readonly string[],
): DesiredState {
  const rules = ["pops", "probes", "sources", "allowAddresses"] as const;
  if (rules.some((key) => !sameValue(old[key], state[key]))) return state;
  const before = new Map(old.policies.map((one) => [one.id, one]));
  const twins = ids.flatMap((id) => before.get(id)?.staged?.policy ?? []);
  const reaches = [...new Set([...ids, ...twins])].flatMap((id) =>
    before.has(id) ? reachOf(before.get(id)!, before) : [],
  );
  const pools = new Map(state.pools.map((one) => [one.id, one]));
  for (const id of new Set(reaches.flatMap((reach) => [...reach.pools]))) {
    const [was, is] = [resourceOf(old.pools, id), pools.get(id)];
    if (was === undefined) continue;
    if (isHidden(id)) pools.set(id, was);
    else if (is && sameValue(writtenOf(was), writtenOf(is))) pools.set(id, withDrainsOf(is, was));
  }
  // The policy of an ALIAS is made from its lookups too.
  const aliases = new Set(ids.filter(isHidden));
  const policies = state.policies.map((one) => (aliases.has(one.id) && before.get(one.id)) || one);
  const sorted = [...pools.values()].sort((a, b) => byCode(a.id, b.id));
  return { ...state, pools: sorted, policies: markPending({ ...state, policies }, sorted) };
}

function writtenOf({ isPending: _pending, endpoints, ...pool }: Pool): Pool {
  const written = endpoints.filter(({ from }) => from === undefined);
  const plain = ({ probeAddresses: _found, unresolved: _why, ...rest }: Endpoint) => rest;
  return { ...pool, endpoints: written.map(plain) };
}

/** A drain needs no signature: those that a source has dropped get no clients, if others stay. */
function withDrainsOf(present: Pool, kept: Pool): Pool {
  const listed = new Set(present.endpoints.flatMap(({ id, drain }) => (drain ? [] : id)));
  const phases = new Map(present.endpoints.map(({ id, phase }) => [id, phase]));
  const isFromSource = ({ from }: Endpoint): boolean => from !== undefined && "source" in from;
  const staying = kept.endpoints.filter(({ id }) => listed.has(id));
  const isReplaced = (one: Endpoint): boolean =>
    staying.length > 0 &&
    (["v4", "v6"] as const).every((family) => !one[family] || staying.some((by) => by[family]));
  const endpoints = kept.endpoints.map((one): Endpoint => {
    const isGone = !listed.has(one.id) && isReplaced(one);
    const phase = isGone ? (phases.get(one.id) ?? "leaving") : undefined;
    if (!isFromSource(one) || phase === one.phase) return one;
    const { drain: _drain, phase: _phase, ...rest } = one;
    return phase ? { ...rest, drain: true, phase } : rest;
  });
  return { ...kept, endpoints };
}
