// SPDX-License-Identifier: Apache-2.0
/**
 * Explains to an operator why a query gets its answer: the zone, the policy, the client's region,
 * and each candidate endpoint. It runs the real kernel, and then reads its scratch memory.
 *
 * A second implementation with explanations in it would sooner or later differ from the one that
 * answers packets.
 */

import * as s from "../../base/layout/gen/slab.ts";
import * as t from "../../base/layout/gen/table.ts";
import { RAMP_STEPS, TCP_SIZE_MAX, UDP_SIZE_MAX } from "../../base/layout/limits.ts";
import { MACHINES_SHIFT, pickers, planStates } from "../../base/layout/plan.ts";
import { transports } from "../../base/layout/slab.ts";
import { leafLayers } from "../../base/layout/table.ts";
import { SITE_REGION } from "../../steering/geo/location.ts";
import { type GroupRow, readGroup } from "../table/groups.ts";
import { regionName } from "../table/map-regions.ts";
import { PLAN_ROW_WORDS, readPlan } from "../table/plans.ts";
import { readText, tableViews } from "../table/reader.ts";
import { answer } from "./answer.ts";
import { TYPE_A, TYPE_AAAA, TYPE_REFLECT, TYPE_TXT } from "./codes.ts";
import { ROW_MASK } from "./members.ts";
import { PICK_OK, scopeCauses } from "./pick.ts";
import type { Kernel } from "./scratch.ts";

/** One endpoint of the groups that the plan names for the type asked for. */
export interface ExplainedCandidate {
  readonly endpoint: string;
  readonly pop: string;
  /** Always 0, because only the groups that serve the client are listed. */
  readonly rank: number;
  /** Its current weight, in the unit of the configuration. */
  readonly weight: number;
  /** Whether it was available to be picked. */
  readonly kept: boolean;
  readonly picked: boolean;
  /** The outcome in words, such as "dropped: down or drained". */
  readonly why: string;
}

export interface ExplainedSteering {
  readonly policy: string;
  readonly map: string;
  /** Which layer of the map decided: network, asn, resolvers, city, country … default, private; or site. */
  readonly layer: string;
  readonly region: string;
  /** Length of the network's prefix in the map. */
  readonly networkBits: number;
  readonly scope: number;
  /**
   * The step that set the ECS scope: the map, or a hash of the client for a staged change (stage),
   * a branch (shares), a trial or the endpoints. Absent for scope 0.
   */
  readonly scopeCause?: string;
  /** The number of the row in plan memory that decided, and its state: one of `planStates`. */
  readonly planRow: number;
  readonly planState: string;
  readonly picker: string;
  /** With the picker `name`: the number of endpoints of a POP that the name uses. */
  readonly machines?: number;
  /**
   * If the policy divides its clients among other policies (shares): the id of the one that
   * answered.
   */
  readonly branch?: string;
  /**
   * The zone is signed, and the policy has too many combinations of endpoints to sign them all. So
   * an answer stays within one small set of endpoints, a bundle.
   */
  readonly bundled?: true;
  readonly ttlSecs: number;
  /** No endpoint of the policy works, so its all-down rule gave the answer. */
  readonly allDownRule: boolean;
  readonly candidates: readonly ExplainedCandidate[];
}

/** The pick of endpoints for an automatic address hint of an SVCB or HTTPS record. */
export interface ExplainedHint {
  /** ipv4hint or ipv6hint. */
  readonly key: string;
  readonly steering: ExplainedSteering;
}

export interface Explanation {
  /** Apex of the zone that answered, as wire octets; null if none is ours. */
  readonly apex: Uint8Array | null;
  readonly serial: number;
  /** The answer comes from a wildcard. */
  readonly synthesized: boolean;
  /** A REFLECT record has answered with the address of the resolver or of the client subnet. */
  readonly reflected: boolean;
  /**
   * How the answer was steered. Null if it was not, or if it has hints, which are explained
   * separately.
   */
  readonly steering: ExplainedSteering | null;
  /** The picks for hints that are filled in, in the order of the answer. */
  readonly hints: readonly ExplainedHint[];
  /** The whole reply; empty if none would be sent. */
  readonly reply: Uint8Array;
}

/**
 * Answers `query` as if it came from `client` (4 or 16 octets), and explains the reply. It uses a
 * slab of its own. The kernel must belong to the caller's thread.
 */
export function explain(
  k: Kernel,
  query: Uint8Array,
  client: Uint8Array,
  transport: "udp" | "tcp",
): Explanation {
  const room = transport === "udp" ? UDP_SIZE_MAX : TCP_SIZE_MAX;
  const slab = tableViews(new ArrayBuffer(s.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  slab.u8.set(query, s.PACKET_SLOT_SIZE);
  slab.u8.set(client, s.PACKET_SLOT_CLIENT);
  slab.u8[s.PACKET_SLOT_FAMILY] = client.length === 4 ? 4 : 6;
  slab.u8[s.PACKET_SLOT_TRANSPORT] = transport === "udp" ? transports.UDP : transports.TCP;
  slab.u32[s.PACKET_SLOT_SIZE_IN >> 2] = query.length;
  slab.u32[s.PACKET_SLOT_ROOM >> 2] = room;

  // Clear what an earlier query has left. `planAt` stays −1 unless this query makes a pick.
  k.found.zone = 0;
  k.picked.planAt = -1;
  k.picked.count = 0;
  const hints: ExplainedHint[] = [];
  // The kernel calls this after each pick for a hint, before the next pick overwrites `k.picked`.
  k.trace = (type, outcome) => {
    // A failed pick must not show the endpoints of the previous one.
    if (outcome !== PICK_OK) k.picked.count = 0;
    hints.push({ key: type === TYPE_A ? "ipv4hint" : "ipv6hint", steering: explainSteering(k) });
  };

  const size = answer(k, slab, 0);
  k.trace = null;
  const reply = slab.u8.slice(s.PACKET_SLOT_SIZE, s.PACKET_SLOT_SIZE + size);

  const zone = k.found.zone;
  const { u8, u32 } = k.table;
  const apex = zone === 0 ? 0 : zone + u32[(zone + t.SEGMENT_SIZE + t.ZONE_APEX) >> 2]!;
  return {
    apex: zone === 0 ? null : u8.slice(apex, apex + k.found.apexSize),
    serial: zone === 0 ? 0 : u32[(zone + t.SEGMENT_SIZE + t.ZONE_SERIAL) >> 2]!,
    synthesized: k.found.synthesized !== 0,
    reflected: zone !== 0 && isReflected(k),
    steering: k.picked.planAt < 0 || hints.length > 0 ? null : explainSteering(k),
    hints,
    reply,
  };
}

function isReflected({ table, found, question }: Kernel): boolean {
  if (found.rrset === 0 || ![TYPE_A, TYPE_AAAA, TYPE_TXT].includes(question.type)) return false;
  return table.u16[(found.rrset + t.RRSET_REF_TYPE) >> 1] === TYPE_REFLECT;
}

function explainSteering(k: Kernel): ExplainedSteering {
  const { table, picked } = k;
  const u32 = table.u32;

  const steering = u32[(k.root + t.SEGMENT_SIZE + t.DIRECTORY_STEERING) >> 2]!;
  const policy =
    steering +
    u32[(steering + t.SEGMENT_SIZE + t.STEERING_POLICIES) >> 2]! +
    picked.policy * t.POLICY_SIZE;
  const maps = k.root + u32[(k.root + t.SEGMENT_SIZE + t.DIRECTORY_MAPS) >> 2]!;
  const map = u32[(maps + table.u16[(policy + t.POLICY_MAP) >> 1]! * 4) >> 2]!;

  // The region after the last one of the map is this server's own site.
  const isSite = picked.region >= u32[(map + t.SEGMENT_SIZE + t.MAP_REGION_COUNT) >> 2]!;
  const row = readPlan(k.plans, picked.row);
  // `picked.kind` is the bit of the queried family. A trial sends a few clients to another POP,
  // whose one group then replaces those of the plan.
  const serving = row.entries.filter(({ families }) => ((families >> picked.kind) & 1) !== 0);
  const groups =
    picked.isTrial === 0 ? serving.map(({ group }) => group) : [k.groups[0]! & ROW_MASK];

  // A leaf of the map is: region | prefix length << 16 | layer << 24.
  return {
    policy: readText(table, steering + u32[(policy + t.POLICY_NAME) >> 2]!),
    map: readText(table, map + u32[(map + t.SEGMENT_SIZE + t.MAP_NAME) >> 2]!),
    layer: isSite ? SITE_REGION : findConstantName(leafLayers, picked.leaf >>> 24),
    region: isSite ? SITE_REGION : regionName(table, map, picked.region),
    networkBits: (picked.leaf >> 16) & 0xff,
    scope: picked.scope,
    ...(picked.scope > 0 && { scopeCause: findConstantName(scopeCauses, picked.scopeCause) }),
    planRow: picked.row,
    planState: findConstantName(planStates, row.state),
    picker: findConstantName(pickers, row.picker),
    ...(row.picker === pickers.NAME && { machines: row.answers >> MACHINES_SHIFT }),
    ...describeBranch(k, steering),
    ...(picked.bundled !== 0 && { bundled: true }),
    ttlSecs: row.ttlSecs,
    allDownRule: picked.allDown !== 0,
    candidates: groups
      .flatMap((group) => readGroup(k.plans, group * PLAN_ROW_WORDS).members)
      .map((member) => explainCandidate(k, steering, member)),
  };
}

/**
 * Names the branch that answered, if the name's policy divides its clients among other policies.
 */
function describeBranch({ table, picked }: Kernel, steering: number): { branch?: string } {
  const { u32 } = table;
  if (picked.branch === picked.policy) return {};
  const policies = steering + u32[(steering + t.SEGMENT_SIZE + t.STEERING_POLICIES) >> 2]!;
  const name = u32[(policies + picked.branch * t.POLICY_SIZE + t.POLICY_NAME) >> 2]!;
  return { branch: readText(table, steering + name) };
}

function explainCandidate(k: Kernel, steering: number, member: GroupRow["members"][number]) {
  const { table, picked } = k;
  const u32 = table.u32;
  const endpoint =
    steering +
    u32[(steering + t.SEGMENT_SIZE + t.STEERING_ENDPOINTS) >> 2]! +
    member.endpoint * t.ENDPOINT_SIZE;
  const pop =
    steering +
    u32[(steering + t.SEGMENT_SIZE + t.STEERING_POPS) >> 2]! +
    table.u16[(endpoint + t.ENDPOINT_POP) >> 1]! * t.POP_SIZE;

  const allDown = picked.allDown !== 0;
  // `answers` has a bit for each family that the member answers now, and `own` for each that it
  // has.
  const kept = ((member.answers >> picked.kind) & 1) !== 0;
  const chosen = picked.endpoints.subarray(0, picked.count).includes(endpoint);
  return {
    endpoint: readText(table, steering + u32[(endpoint + t.ENDPOINT_NAME) >> 2]!),
    pop: readText(table, steering + u32[(pop + t.POP_NAME) >> 2]!),
    rank: 0,
    weight: Math.ceil(member.weight / RAMP_STEPS),
    kept,
    picked: chosen,
    why: describeOutcome(kept, chosen, ((member.own >> picked.kind) & 1) !== 0, allDown),
  };
}

function describeOutcome(
  kept: boolean,
  chosen: boolean,
  hasFamily: boolean,
  allDown: boolean,
): string {
  if (chosen) return allDown ? "picked by the all-down rule" : "picked";
  if (kept) return "available, but another one was picked";
  return hasFamily ? "dropped: down or drained" : "dropped: no address of the requested family";
}

/** The key of `value` in a set of constants, in lower case with hyphens. */
function findConstantName(set: Readonly<Record<string, number>>, value: number): string {
  const entry = Object.entries(set).find(([, number]) => number === value);
  return (entry?.[0] ?? String(value)).toLowerCase().replaceAll("_", "-");
}
