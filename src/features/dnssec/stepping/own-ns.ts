// SPDX-License-Identifier: Apache-2.0
/**
 * Maintains the delegations of a signed zone's children on this server. They name the parent's own
 * servers, which resolvers would also ask without a delegation, so they need no glue.
 *
 * Invariants
 *   own-only      NS records that the operator has written or changed stay as they are.
 *   after-the-ds  A delegation goes with its zone, but not while it has a DS.
 */
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { childZones } from "../../../reconciler/live-review/signing.ts";
import {
  type ChildZone,
  findDelegationObstacle,
  hasDelegation,
  needsDelegation,
} from "../../../reconciler/review/delegations.ts";
import { openServedSource } from "../../../reconciler/review/signing.ts";
import { isKeyState } from "../../../serving/sign/key-state.ts";
import { findSourceNode, type Source } from "../../../serving/sign/source.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { putOwnDelegation, readOwnDelegations } from "../../../state/store/own-ns-rows.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import { isPrimary } from "../../../steering/resource/roles.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import { readChangeBase, type Shared } from "./context.ts";

const NEVER = Number.POSITIVE_INFINITY;
const RETRY_SECS = 60;
/** The most changes that are under way for one parent. */
const CHANGES_MAX = 100;

interface Change {
  readonly child: string;
  /** The digest of the NS RRset that the change was planned for. */
  readonly tag: string;
  /** Without records it deletes the delegation. Null if that has become the operator's. */
  readonly ns: RRset | null;
}

/** Adds, updates and removes delegations in the zone `apex`. Returns the seconds until the next check. */
export async function maintainDelegations(shared: Shared, apex: string): Promise<number> {
  const { host, book, delegating } = shared;
  const [parent, state] = [shared.zoneOf(apex), book.states.get(apex)];
  delegating.delete(apex);
  if (parent === undefined || !isPrimary(parent) || !isKeyState(state)) return NEVER;

  const children = state.phase === "off" ? [] : childZones(shared, apex).filter(needsDelegation);
  const byApex = new Map(children.map((child) => [child.apex, child]));
  const added = readOwnDelegations(host.store.reader, apex);
  if (byApex.size + added.size === 0) return NEVER;

  delegating.add(apex);
  const source = openServedSource(host.memory.table, currentRoot(host.memory.control), apex);
  if (source === null) return NEVER;

  const changes = [...new Set([...byApex.keys(), ...added.keys()])].flatMap(
    (child) => planChange(parent, source, child, byApex.get(child), added.get(child)) ?? [],
  );
  let secs = NEVER;
  for (let i = 0; i < changes.length; i += CHANGES_MAX) {
    const batch = changes.slice(i, i + CHANGES_MAX);
    secs = Math.min(secs, ...(await Promise.all(batch.map((one) => submit(shared, apex, one)))));
  }
  return secs;
}

/** `zone` is the child if it needs a delegation. `addedTag` is the digest of the one that Azimuth has added. */
function planChange(
  parent: Zone,
  source: Source,
  child: string,
  zone: ChildZone | undefined,
  addedTag: string | undefined,
): Change | null {
  const owner = nameFromText(child)!;
  const rrsets = findSourceNode(source, owner)?.rrsets;
  const tag = baseOf(rrsets?.get(Type.NS) ?? null);
  const isOwn = tag === addedTag;
  const isWanted =
    zone !== undefined &&
    (isOwn || !(hasDelegation(source, child) || findDelegationObstacle(parent, source, zone)));

  if (isWanted) {
    const { ttl, rdatas } = findSourceNode(source, source.built.apex)!.rrsets.get(Type.NS)!;
    // The records are copied, because the change outlives this version of the table.
    const ns = { owner, type: Type.NS, ttl, rdatas: rdatas.map((rdata) => rdata.slice()) };
    return baseOf(ns) === tag ? null : { child, tag, ns };
  }
  if (!isOwn) return addedTag === undefined ? null : { child, tag, ns: null };
  if (rrsets!.has(Type.DS)) return null;
  return { child, tag, ns: { owner, type: Type.NS, ttl: 0, rdatas: [] } };
}

async function submit(shared: Shared, parent: string, { child, tag, ns }: Change): Promise<number> {
  const { host } = shared;
  const origin = putOwnDelegation(parent, child, baseOf(ns) || null);
  const { outcome, reason } = await host.transfer.change(parent, {
    serial: null,
    sets: ns === null ? [] : [ns],
    expected: [{ owner: nameFromText(child)!, type: Type.NS, tag }],
    records: [],
    by: `the zone ${child}`,
    also: { ...readChangeBase(host), reads: [], writes: [origin] },
  });

  if (outcome === "conflict") return 1;
  if (outcome !== "done") {
    host.log.warn(
      { zone: child, parent, reason },
      "the delegation cannot be changed in the parent",
    );
    return RETRY_SECS;
  }

  // The child's DS waits for the delegation.
  shared.due.add(child);
  return NEVER;
}
