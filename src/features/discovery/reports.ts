// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the state of discovery (sources of endpoints, and lookups of host names) into API
 * documents, warnings, metrics and transitions.
 */

import type { Cut } from "../../reconciler/desired/outside-limits.ts";
import type { MetricName } from "../../runtime/telemetry/metric-rows/index.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import type { TransitionInput } from "../../runtime/telemetry/transitions.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import type { Writer } from "../../state/store/lookup-rows.ts";
import { removeRefusedAddresses } from "../../steering/discovery/addresses.ts";
import { type Known, lookupKey, lookupKeyToText } from "../../steering/discovery/lookups.ts";
import { buildSourceMembers } from "../../steering/discovery/members.ts";
import type { Found, Lookup } from "../../steering/discovery/types.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { DiscoverySource } from "../../steering/resource/types-sources.ts";
import type { LookupStatus, SourceStatus } from "./schemas.ts";

/** A snapshot of the lookups as they are served. */
export interface View {
  readonly state: Pick<DesiredState, "sources" | "pools" | "pops" | "allowAddresses">;
  /** The lookups that the configuration needs, by key. */
  readonly wanted: ReadonlyMap<string, Lookup>;
  /** Discovered endpoints that a pool cannot take because of a limit. */
  readonly cuts: readonly Cut[];
  /** The state of a lookup, which may be only a failure. */
  known(key: string): Known | null;
  /** The targets of a lookup; null if it has no answer yet. */
  found(key: string): Found | null;
  /** Which server stored the result, and when. */
  writer(key: string): Writer | null;
}

export interface Report {
  readonly sources: readonly SourceStatus[];
  /**
   * Counts of host names: all, those whose lookup fails, and their addresses that `allowAddresses`
   * refuses.
   */
  readonly hosts: { readonly total: number; readonly failing: number; readonly refused: number };
  readonly warnings: readonly string[];
  /** Those of `warnings` that are not about a source. */
  readonly hostWarnings: readonly string[];
}

/** The most examples that one warning lists. */
const NAMED_MAX = 3;

function joinExamples(lines: readonly string[]): string {
  const more = lines.length > NAMED_MAX ? `; and ${lines.length - NAMED_MAX} more` : "";
  return lines.slice(0, NAMED_MAX).join("; ") + more;
}

const timeText = (ms: number | undefined) => (ms === undefined ? null : new Date(ms).toISOString());

/** Builds the status fields that the documents of sources and of lookups share. */
function describeCondition(view: View, key: string) {
  const { failure, hold, facts } = view.known(key)?.state ?? {};
  const found = view.found(key);
  const { refusals = [] } = found ? removeRefusedAddresses(found, view.state.allowAddresses) : {};
  const refused = `allowAddresses does not allow ${refusals.length === 1 ? "1 address" : `${refusals.length} addresses`}: ${joinExamples(refusals)}`;
  // During a hold, a list has shrunk too much, and its missing targets are still served.
  const shrunk = hold && `the list has shrunk from ${hold.before} to ${hold.listed} usable targets`;

  let status: LookupStatus["status"] = found ? "ok" : "pending";
  if (failure) status = "failing";
  else if (hold) status = "held";

  return {
    status,
    since: timeText((failure ?? hold)?.sinceMs),
    reason: failure?.reason ?? shrunk ?? "",
    changedAt: timeText(view.writer(key)?.atMs),
    lookedUpBy: view.writer(key)?.by ?? "",
    warnings: [facts?.warning ?? [], refusals.length > 0 ? refused : []].flat(),
  } as const;
}

export function buildLookupStatus(view: View, key: string): LookupStatus {
  const targets = [...(view.found(key)?.targets.values() ?? [])].map(
    ({ sinceMs: _sinceMs, isHeld: _isHeld, labels = {}, ...target }) => ({
      ...target,
      labels: Object.entries(labels).map(([name, value]) => ({ name, value })),
    }),
  );
  const { kind } = view.wanted.get(key)!;
  return {
    key,
    kind,
    ...describeCondition(view, key),
    isAnswered: view.found(key) !== null,
    targets,
  };
}

function buildSourceStatus(view: View, source: DiscoverySource, pools: string[]): SourceStatus {
  const { state } = view;
  const key = lookupKey(source.lookup);
  const found = view.found(key) ?? { targets: new Map() };
  const { endpoints, leftOut, idle } = buildSourceMembers(
    source,
    removeRefusedAddresses(found, state.allowAddresses),
    state.pops,
  );
  const cuts = view.cuts.filter(({ from }) => "source" in from && from.source === source.id);
  const condition = describeCondition(view, key);
  const { size } = found.targets;

  return {
    source: source.id,
    kind: source.lookup.kind,
    pools,
    ...condition,
    warnings: [
      ...condition.warnings,
      ...(leftOut.length > 0 ? [`targets are left out: ${joinExamples(leftOut)}`] : []),
      ...cuts.map(cutText),
    ],
    targets: size,
    held: view.known(key)?.state.hold?.held ?? 0,
    draining: idle + endpoints.filter(({ drain }) => drain).length,
    /**
     * The targets that are neither idle nor endpoints, plus the most that any one pool cannot take.
     */
    leftOut: size - idle - endpoints.length + Math.max(0, ...cuts.map(({ count }) => count)),
  };
}

const cutText = ({ pool, count, why }: Cut): string =>
  `pool ${pool} cannot take ${count} of this source's endpoints, because ${why}`;

export function buildDiscoveryReport(view: View): Report {
  const { sources: configuredSources = [], pools } = view.state;
  const poolsBySource = Map.groupBy(
    pools.flatMap(({ id, discover = [] }) => discover.map((source) => ({ id, source }))),
    ({ source }) => source,
  );
  const sources = configuredSources.map((source) =>
    buildSourceStatus(view, source, poolsBySource.get(source.id)?.map(({ id }) => id) ?? []),
  );

  const hosts = [...view.wanted].flatMap(([key, { kind }]) => (kind === "host" ? key : []));
  const failing = hosts.flatMap((key) => {
    const failure = view.known(key)?.state.failure;
    return failure === undefined ? [] : `${lookupKeyToText(key)}: ${failure.reason}`;
  });
  const refused = hosts.flatMap((key) => {
    const found = view.found(key);
    const { refusals = [] } = found ? removeRefusedAddresses(found, view.state.allowAddresses) : {};
    return refusals.map((refusal) => `${lookupKeyToText(key)}: ${refusal}`);
  });
  const cuts = view.cuts.flatMap((cut) =>
    "endpoint" in cut.from ? `endpoint ${cut.from.endpoint}: ${cutText(cut)}` : [],
  );

  const allSourceWarnings = sources.flatMap(listSourceWarnings);
  const hostWarnings = [
    failing.length > 0
      ? `lookups fail, and their last addresses stay in use: ${joinExamples(failing)}`
      : [],
    refused.length > 0
      ? `allowAddresses does not allow these addresses: ${joinExamples(refused)}`
      : [],
    cuts.length > 0 ? joinExamples(cuts) : [],
  ].flat();
  const warnings = [
    ...allSourceWarnings.slice(0, 3 * NAMED_MAX),
    allSourceWarnings.length > 3 * NAMED_MAX
      ? "more sources have warnings: see `azimuth sources`"
      : [],
    ...hostWarnings,
  ].flat();

  const counts = { total: hosts.length, failing: failing.length, refused: refused.length };
  return { sources, hosts: counts, warnings, hostWarnings };
}

function listSourceWarnings({ source, status, reason, warnings, targets, held }: SourceStatus) {
  const kept = targets === 0 ? "it has no targets" : `its ${targets} targets stay in use`;
  const statusWarnings = {
    failing: [`source ${source} fails, and ${kept}: ${reason}`],
    held: [
      `source ${source}: ${reason}, and ${held} missing targets are still served. If this is right, run \`azimuth source accept ${source}\``,
    ],
    pending: [],
    ok: [],
  }[status];
  return [...statusWarnings, ...warnings.map((warning) => `source ${source}: ${warning}`)];
}

export function listSourceSymptoms(source: SourceStatus): readonly Symptom[] {
  const { source: subject, status, reason, since, warnings: details } = source;
  const incomplete: Symptom[] =
    details.length > 0 ? [{ kind: "source-incomplete", subject, details }] : [];
  if (status !== "failing" && status !== "held") return incomplete;
  const sinceMs = since === null ? undefined : Date.parse(since);
  return [{ kind: `source-${status}`, subject, details: [reason], sinceMs }, ...incomplete];
}

export function buildDiscoveryMetrics(
  { sources, hosts }: Report,
  isOwn: boolean,
): readonly Family[] {
  const used = sources.filter(({ pools }) => pools.length > 0);
  const bySource = (
    name: Extract<MetricName, `azimuth_source_${string}`>,
    getValue: (source: SourceStatus) => number,
  ): Family => {
    const samples = used.map((status) => ({
      labels: { source: status.source },
      value: getValue(status),
    }));
    return family(name, samples);
  };

  return [
    bySource("azimuth_source_up", (source) =>
      Number(source.status === "ok" || source.status === "held"),
    ),
    bySource("azimuth_source_targets", (source) => source.targets),
    bySource("azimuth_source_held_targets", (source) => source.held),
    bySource("azimuth_source_left_out_targets", (source) => source.leftOut),
    single("azimuth_host_lookups", hosts.total),
    single("azimuth_host_lookups_failing", hosts.failing),
    single("azimuth_host_addresses_refused", hosts.refused),
    single("azimuth_lookups_unshared", Number(isOwn)),
  ];
}

/** Least time between two transitions about the size of one source. Milliseconds. */
const SIZE_MS = 60_000;

/**
 * Returns a function that lists the transitions since the previous report. Changes of status appear
 * at once, and changes of size at most every SIZE_MS.
 */
export function createTransitions(): (report: Report, atMs: number) => TransitionInput[] {
  // The last reported status and size of each source. `atMs` is the time of its last transition
  // about size.
  let before: Map<string, { status: string; targets: number; atMs: number }> | undefined;
  let wereFailing = false;
  return ({ sources, hosts }, atMs) => {
    const transitions: TransitionInput[] = [];
    const add = (subject: string, from: string, to: string, reason: string): void => {
      if (from !== to) transitions.push({ atMs, kind: "source", subject, from, to, reason });
    };

    const entries = sources.map(({ source, status, targets, reason }) => {
      const isFirst = before === undefined;
      // In the first report no status counts as changed. A source that is added later starts from
      // "pending".
      const old = before?.get(source) ?? { status: isFirst ? status : "pending", targets, atMs: 0 };
      add(source, old.status, status, reason || `it has ${targets} targets`);
      if (old.status !== status) return [source, { status, targets, atMs: old.atMs }] as const;
      if (old.targets === targets || atMs < old.atMs + SIZE_MS) return [source, old] as const;
      add(source, `${old.targets} targets`, `${targets} targets`, "its list has changed");
      return [source, { status, targets, atMs }] as const;
    });

    const statusText = (isFailing: boolean): string => (isFailing ? "failing" : "ok");
    const areFailing = hosts.failing > 0;
    add(
      "host names",
      statusText(wereFailing),
      statusText(areFailing),
      `${hosts.failing} of ${hosts.total} lookups fail`,
    );

    [before, wereFailing] = [new Map(entries), areFailing];
    return transitions;
  };
}
