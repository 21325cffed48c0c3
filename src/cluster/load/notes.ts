// SPDX-License-Identifier: Apache-2.0
/**
 * What servers and followers tell each other about load, and how it is added up on its way. A note has
 * the same size however many followers are behind its sender.
 */

import type { LoadUpdate, LocatedReport, PushedLoad } from "../../runtime/threads/messages.ts";
import type { LoadFigures } from "../../steering/health/types.ts";
import type { GatheredAnswers } from "../../steering/planning/state.ts";

/** Each part is sent when it is new. Earlier versions ignore notes. */
export interface LoadNote {
  /** Of the sender and its followers. The counts are 32-bit floats, little-endian. */
  readonly counted?: {
    readonly servers: number;
    readonly answers: readonly (readonly [policy: string, counts: Uint8Array])[];
  };
  readonly pushed?: readonly PushedLoad[];
  readonly reports?: readonly LocatedReport[];
  /** Of the server that estimates, with the term in which it does. */
  readonly estimate?: { readonly term: number; readonly octets: Uint8Array };
}

/** Counts come every five seconds. Milliseconds. */
export const NOTE_LEASE_MS = 12_000;
/** In one note: counts, as many as a server tells apart (src/runtime/dataplane/tallies.ts), and pushed loads. */
const COUNTS_MAX = 32_768;
const PUSHED_MAX = 4096;
/** Reports on latency in one note, and the items of each list in one. They are samples: more are dropped. */
const REPORTS_MAX = 1024;
const ITEMS_MAX = 16;
/** Of one pushed load; more than a source may name. */
const RESOURCES_MAX = 8;
const NAME_MAX = 512;
const SERVERS_MAX = 100_000;
/** Answers in one step; more are an error of the sender. */
const COUNT_MAX = 1e10;

/** The latest counts of several senders, and the loads that they have passed on. */
export interface Collector {
  /** Null: the sender is gone. */
  take(from: string, update: Omit<LoadUpdate, "estimate"> | null): void;
  counted(): readonly GatheredAnswers[];
  /** Gives each of them once. */
  takePushed(): readonly PushedLoad[];
  takeReports(): readonly LocatedReport[];
}

export function createCollector(now: () => number): Collector {
  const senders = new Map<string, { readonly counted: GatheredAnswers; readonly at: number }>();
  const pushed = new Map<string, PushedLoad>();
  const reports: LocatedReport[] = [];
  return {
    takeReports: () => reports.splice(0),
    take(from, update) {
      reports.push(...(update?.reports ?? []).slice(0, REPORTS_MAX - reports.length));
      if (update === null) senders.delete(from);
      if (update?.counted) senders.set(from, { counted: update.counted, at: now() });
      for (const one of update?.pushed ?? []) {
        if (pushed.size < PUSHED_MAX || pushed.has(one.endpoint)) pushed.set(one.endpoint, one);
      }
    },
    counted() {
      for (const [from, { at }] of senders) if (now() > at + NOTE_LEASE_MS) senders.delete(from);
      return [...senders.values()].map(({ counted }) => counted);
    },
    takePushed() {
      const all = [...pushed.values()];
      pushed.clear();
      return all;
    },
  };
}

/** Of a policy whose regions differ between senders, those of the first sender count. */
export function sumAnswers(all: readonly GatheredAnswers[]): GatheredAnswers {
  const answers = new Map<string, Float32Array>();
  let left = COUNTS_MAX;
  for (const [policy, counts] of all.flatMap((one) => [...one.answers])) {
    const sum = answers.get(policy);
    if (sum === undefined && counts.length <= left) {
      answers.set(policy, counts.slice());
      left -= counts.length;
    } else if (sum?.length === counts.length) {
      for (let i = 0; i < sum.length; i += 1) sum[i] = sum[i]! + counts[i]!;
    }
  }
  return { servers: all.reduce((sum, { servers }) => sum + servers, 0), answers };
}

/** Null if there is nothing to tell. */
export function writeNote(
  counted: GatheredAnswers | null,
  pushed: readonly PushedLoad[],
  estimate?: LoadNote["estimate"],
  reports: readonly LocatedReport[] = [],
): LoadNote | null {
  if (counted === null && pushed.length + reports.length === 0 && !estimate) return null;
  const answers = [...(counted?.answers ?? [])].map(([policy, counts]) => {
    const view = new DataView(new ArrayBuffer(4 * counts.length));
    counts.forEach((count, i) => void view.setFloat32(4 * i, count, true));
    return [policy, new Uint8Array(view.buffer)] as const;
  });
  return {
    ...(counted && { counted: { servers: counted.servers, answers } }),
    ...(pushed.length > 0 && { pushed: pushed.slice(0, PUSHED_MAX) }),
    ...(reports.length > 0 && { reports: reports.slice(0, REPORTS_MAX) }),
    ...(estimate && { estimate }),
  };
}

const fieldsOf = (value: unknown): Record<string, unknown> => ({ ...(value as object) });
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const isName = (value: unknown): value is string =>
  typeof value === "string" && value.length <= NAME_MAX;

/** Of a sender that may be of another version, or wrong: leaves out what cannot be used. */
export function readNote(sent: unknown): Omit<LoadUpdate, "estimate"> & Pick<LoadNote, "estimate"> {
  const { counted, pushed, reports, estimate } = fieldsOf(sent);
  const { term, octets } = fieldsOf(estimate);
  const hasEstimate = Number.isSafeInteger(term) && octets instanceof Uint8Array;
  return {
    ...(counted !== undefined && { counted: readCounted(counted) }),
    pushed: listOf(pushed).slice(0, PUSHED_MAX).flatMap(readPushed),
    ...(Array.isArray(reports) && { reports: reports.slice(0, REPORTS_MAX).flatMap(readReport) }),
    ...(hasEstimate && { estimate: { term: Number(term), octets } }),
  };
}

function readCounted(sent: unknown): GatheredAnswers {
  const { servers, answers: rows } = fieldsOf(sent);
  const answers = new Map<string, Float32Array>();
  let left = COUNTS_MAX;
  for (const [policy, octets] of listOf(rows).map(listOf)) {
    if (!isName(policy) || !(octets instanceof Uint8Array)) continue;
    const length = octets.length >> 2;
    left -= Math.max(1, length);
    if (left < 0) break;
    const view = new DataView(octets.buffer, octets.byteOffset, octets.length);
    const counts = new Float32Array(length).map((_, i) => view.getFloat32(4 * i, true));
    if (counts.every((count) => count >= 0 && count <= COUNT_MAX)) answers.set(policy, counts);
  }
  const isCount = Number.isInteger(servers) && Number(servers) > 0;
  return { servers: isCount ? Math.min(SERVERS_MAX, Number(servers)) : 1, answers };
}

/** Whether the numbers can be a load is decided as for any report (src/steering/health/load.ts). */
function readPushed(sent: unknown): readonly PushedLoad[] {
  const { endpoint, figures, follower } = fieldsOf(sent);
  const { draining, resources } = fieldsOf(figures);
  if (!isName(endpoint)) return [];
  const further = Object.entries(fieldsOf(resources))
    .slice(0, RESOURCES_MAX)
    .flatMap(([name, one]) => (isName(name) ? [[name, readAmounts(one)] as const] : []));
  const own = { ...readAmounts(figures), draining: draining === true, ageMs: null };
  return [
    {
      endpoint,
      ...(isName(follower) && { follower }),
      figures: { ...own, ...(further.length > 0 && { resources: Object.fromEntries(further) }) },
    },
  ];
}

/** Whether regions, POPs and figures can be right is decided by the receiver (src/features/latency). */
function readReport(sent: unknown): readonly LocatedReport[] {
  const { tag, regions, latencies, failed, isOfAgent, agent, checksum } = fieldsOf(sent);
  if (typeof tag !== "number") return [];
  const items = (list: unknown) => listOf(list).slice(0, ITEMS_MAX);
  const report: LocatedReport = {
    tag,
    ...(isOfAgent === true && { isOfAgent }),
    ...(typeof agent === "number" && typeof checksum === "number" && { agent, checksum }),
    regions: items(regions)
      .map(fieldsOf)
      .flatMap(({ map, region }) => (isName(map) && isName(region) ? { map, region } : [])),
    latencies: items(latencies)
      .map(fieldsOf)
      .flatMap(({ pop, ms }) => (isName(pop) && typeof ms === "number" ? { pop, ms } : [])),
  };
  return [Array.isArray(failed) ? { ...report, failed: items(failed).filter(isName) } : report];
}

function readAmounts(sent: unknown): Pick<LoadFigures, "load" | "capacity"> {
  const { load, capacity } = fieldsOf(sent);
  const figure = (value: unknown) => (typeof value === "number" ? value : null);
  return { load: figure(load), capacity: figure(capacity) };
}
