// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes, validates and sums load notes. In a load note, a server or follower reports its counts
 * of DNS answers, the loads that agents have pushed to it, and latency reports. Counts are summed
 * at each hop, so a note has the same size however many followers are behind its sender.
 */

import type {
  LoadUpdate,
  LocatedReport,
  PushedLoad,
} from "../../runtime/threads/cluster-messages.ts";
import type { LoadFigures } from "../../steering/health/types.ts";
import type { GatheredAnswers } from "../../steering/planning/state.ts";

/** Each part is sent when it is new. */
export interface LoadNote {
  /** The answers of the sender and its followers. The counts are 32-bit floats, little-endian. */
  readonly counted?: {
    /** How many servers the counts cover. */
    readonly servers: number;
    readonly answers: readonly (readonly [policy: string, counts: Uint8Array])[];
  };
  readonly pushed?: readonly PushedLoad[];
  readonly reports?: readonly LocatedReport[];
  /**
   * Only from the server that estimates the demand for all, with its term in that role (board.ts).
   */
  readonly estimate?: { readonly term: number; readonly octets: Uint8Array };
}

/** How long counts stay valid. New ones arrive every five seconds. */
export const NOTE_LEASE_MS = 12_000;
/**
 * The most counts in one note, which is as many as a server distinguishes
 * (src/runtime/dataplane/tallies.ts), and the most pushed loads.
 */
const COUNTS_MAX = 32_768;
const PUSHED_MAX = 4096;
/**
 * The most latency reports in one note, and the most items in each list of a report. They are
 * samples, so the excess is dropped.
 */
const REPORTS_MAX = 1024;
const ITEMS_MAX = 16;
/** The most resources in one pushed load. It is more than a source may configure. */
const RESOURCES_MAX = 8;
const NAME_MAX = 512;
const SERVERS_MAX = 100_000;
/** The largest plausible count of answers in one step. A larger one is an error of the sender. */
const COUNT_MAX = 1e10;

/** The latest counts of several senders, and the loads that they have passed on. */
export interface Collector {
  /** A null update means that the sender has disconnected. */
  take(from: string, update: Omit<LoadUpdate, "estimate"> | null): void;
  /** Returns the latest counts of each sender, and forgets the expired ones. */
  counted(): readonly GatheredAnswers[];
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
      for (const load of update?.pushed ?? []) {
        if (pushed.size < PUSHED_MAX || pushed.has(load.endpoint)) pushed.set(load.endpoint, load);
      }
    },
    counted() {
      for (const [from, { at }] of senders) if (now() > at + NOTE_LEASE_MS) senders.delete(from);
      return [...senders.values()].map(({ counted }) => counted);
    },
    takePushed() {
      const loads = [...pushed.values()];
      pushed.clear();
      return loads;
    },
  };
}

/**
 * Sums the counts by policy. If senders differ in a policy's number of regions, only those that
 * match the first are counted.
 */
export function sumAnswers(senders: readonly GatheredAnswers[]): GatheredAnswers {
  const answers = new Map<string, Float32Array>();
  let room = COUNTS_MAX;
  for (const [policy, counts] of senders.flatMap((sender) => [...sender.answers])) {
    const sum = answers.get(policy);
    if (sum === undefined && counts.length <= room) {
      answers.set(policy, counts.slice());
      room -= counts.length;
    } else if (sum?.length === counts.length) {
      for (let i = 0; i < sum.length; i += 1) sum[i] = sum[i]! + counts[i]!;
    }
  }

  return { servers: senders.reduce((sum, { servers }) => sum + servers, 0), answers };
}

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

const asRecord = (value: unknown): Record<string, unknown> => ({ ...(value as object) });
const asList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const isName = (value: unknown): value is string =>
  typeof value === "string" && value.length <= NAME_MAX;

/** Validates a received note, and drops its unusable parts. */
export function readNote(raw: unknown): Omit<LoadUpdate, "estimate"> & Pick<LoadNote, "estimate"> {
  const { counted, pushed, reports, estimate } = asRecord(raw);
  const { term, octets } = asRecord(estimate);
  const hasEstimate = Number.isSafeInteger(term) && octets instanceof Uint8Array;

  return {
    ...(counted !== undefined && { counted: readCounted(counted) }),
    pushed: asList(pushed).slice(0, PUSHED_MAX).flatMap(readPushed),
    ...(Array.isArray(reports) && { reports: reports.slice(0, REPORTS_MAX).flatMap(readReport) }),
    ...(hasEstimate && { estimate: { term: Number(term), octets } }),
  };
}

function readCounted(raw: unknown): GatheredAnswers {
  const { servers, answers: rows } = asRecord(raw);
  const answers = new Map<string, Float32Array>();
  let room = COUNTS_MAX;
  for (const [policy, octets] of asList(rows).map(asList)) {
    if (!isName(policy) || !(octets instanceof Uint8Array)) continue;
    // Each count has four octets.
    const length = octets.length >> 2;
    // An empty list uses up room too, which limits the number of policies.
    room -= Math.max(1, length);
    if (room < 0) break;

    const view = new DataView(octets.buffer, octets.byteOffset, octets.length);
    const counts = new Float32Array(length).map((_, i) => view.getFloat32(4 * i, true));
    if (counts.every((count) => count >= 0 && count <= COUNT_MAX)) answers.set(policy, counts);
  }

  const isCount = Number.isInteger(servers) && Number(servers) > 0;
  return { servers: isCount ? Math.min(SERVERS_MAX, Number(servers)) : 1, answers };
}

/**
 * Checks only the types. The values are checked later, as for any load report
 * (src/steering/health/load.ts).
 */
function readPushed(raw: unknown): readonly PushedLoad[] {
  const { endpoint, figures, follower } = asRecord(raw);
  const { draining, resources } = asRecord(figures);
  if (!isName(endpoint)) return [];

  const otherResources = Object.entries(asRecord(resources))
    .slice(0, RESOURCES_MAX)
    .flatMap(([name, amounts]) => (isName(name) ? [[name, readAmounts(amounts)] as const] : []));
  const mainFigures = { ...readAmounts(figures), draining: draining === true, ageMs: null };
  return [
    {
      endpoint,
      ...(isName(follower) && { follower }),
      figures: {
        ...mainFigures,
        ...(otherResources.length > 0 && { resources: Object.fromEntries(otherResources) }),
      },
    },
  ];
}

/**
 * Checks only the types. The receiver checks the regions, POPs and figures (src/features/latency).
 */
function readReport(raw: unknown): readonly LocatedReport[] {
  const { tag, regions, latencies, failed, isOfAgent, agent, checksum } = asRecord(raw);
  if (typeof tag !== "number") return [];

  const items = (list: unknown) => asList(list).slice(0, ITEMS_MAX);
  const report: LocatedReport = {
    tag,
    ...(isOfAgent === true && { isOfAgent }),
    ...(typeof agent === "number" && typeof checksum === "number" && { agent, checksum }),
    regions: items(regions)
      .map(asRecord)
      .flatMap(({ map, region }) => (isName(map) && isName(region) ? { map, region } : [])),
    latencies: items(latencies)
      .map(asRecord)
      .flatMap(({ pop, ms }) => (isName(pop) && typeof ms === "number" ? { pop, ms } : [])),
  };
  return [Array.isArray(failed) ? { ...report, failed: items(failed).filter(isName) } : report];
}

function readAmounts(raw: unknown): Pick<LoadFigures, "load" | "capacity"> {
  const { load, capacity } = asRecord(raw);
  const figure = (value: unknown) => (typeof value === "number" ? value : null);
  return { load: figure(load), capacity: figure(capacity) };
}
