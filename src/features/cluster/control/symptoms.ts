// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the symptoms (signs that something is wrong) of the cluster, its other servers and a
 * rollout, for the list of troubles. They are derived from two documents of the cluster thread,
 * "fleet" and "rollout".
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { withTimeout } from "../../../base/system/timeout.ts";
import { PROTOCOL } from "../../../cluster/protocol.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { countZonesByState } from "../../../reconciler/service-host/zone-counts.ts";
import { type Symptom, symptomsFromWarnings } from "../../../state/documents/symptom.ts";
import type { ClusterDocument, RolloutDocument } from "../../../state/revision/documents.ts";
import { CLUSTER_NO_PORT_NAME } from "../../../state/revision/revision.ts";
import { type ServerSyncStatus } from "../../../state/revision/served.ts";
import type { ClusterService } from "./cluster.ts";
import { warnOfClock } from "./revisions.ts";

/** All in milliseconds. The documents are read again after `FRESH_MS`, and `EACH_MS` more for each follower. */
const [FRESH_MS, EACH_MS] = [1000, 10];
/**
 * A caller waits `WAIT_MS` for new documents, and then gets the last symptoms. After `SILENT_MS`
 * without a reply the cluster thread counts as silent.
 */
const [WAIT_MS, SILENT_MS] = [1000, 5000];
/** How long an automatic withdrawal of a revision stays in the list. */
const WITHDRAWAL_SHOWN_MS = 3_600_000;

const SILENT = symptomsFromWarnings("no-leader", ["the cluster thread does not answer"]);

/**
 * The kind of symptom if the cluster does not work. `lacksPort`: this server could not open its
 * port for the cluster.
 */
const classifyTrouble = (lacksPort = false) => (lacksPort ? "cluster-port" : "no-leader");

/** Returns a function that gives the present symptoms, with at most one request under way. */
export function watchFleet(
  host: Host,
  { ask, clockOffsetMs }: ClusterService,
): () => Promise<readonly Symptom[]> {
  let symptoms = SILENT;
  // When the documents were last requested, and when they must be requested again.
  let [askedAt, dueAt] = [0, 0];
  let pendingRefresh: Promise<void> | null = null;

  const refresh = async (): Promise<void> => {
    askedAt = host.now();
    const [fleet, rollout] = await Promise.all([ask({ kind: "fleet" }), ask({ kind: "rollout" })]);
    pendingRefresh = null;
    if (fleet.kind !== "answer") {
      const lacksPort = existsSync(join(host.stateFolder, CLUSTER_NO_PORT_NAME));
      symptoms = symptomsFromWarnings(classifyTrouble(lacksPort), [fleet.detail]);
      return;
    }

    const cluster = fleet.value as ClusterDocument;
    const ownFindings = createOwnFindings(host, clockOffsetMs());
    const staged = rollout.kind === "answer" ? (rollout.value as RolloutDocument) : null;
    symptoms = [
      ...findFleetSymptoms(cluster, ownFindings),
      ...findRolloutSymptoms(cluster, staged, Date.now()),
    ];
    dueAt = host.now() + FRESH_MS + EACH_MS * (cluster.subscribers?.length ?? 0);
  };

  return async () => {
    if (host.now() >= dueAt) {
      pendingRefresh ??= refresh();
      await withTimeout(pendingRefresh, WAIT_MS, { ref: false });
    }
    return pendingRefresh !== null && host.now() > askedAt + SILENT_MS ? SILENT : symptoms;
  };
}

/**
 * The problems that other services of this server already report, and which must not be listed
 * twice.
 */
export interface OwnFindings {
  readonly startedAtMs: number;
  readonly clockOffsetMs: number;
  warnings(): readonly string[];
  /** Whether this server refuses its configuration, a zone or a table. */
  hasRefusal(): boolean;
}

/** Both functions visit all zones, so they run on demand. A healthy cluster needs neither. */
function createOwnFindings(
  { data, services, configuration, loop }: Host,
  clockOffsetMs: number,
): OwnFindings {
  let warnings: readonly string[] | undefined;
  return {
    startedAtMs: data.startedAtMs,
    clockOffsetMs,
    warnings: () => (warnings ??= services.warnings()),
    hasRefusal() {
      const { stale, failed } = countZonesByState(loop);
      return configuration.state.isRefused || stale + failed + loop.core.refusal.length > 0;
    },
  };
}

/**
 * A member or a follower. `revision` is the one that it serves, and `reasons` say what keeps it
 * from serving all of the latest.
 */
interface Server extends ServerSyncStatus {
  readonly name: string;
  readonly revision: number;
  readonly reasons: readonly string[];
}

/**
 * A server that goes missing this soon after the start of this one may have failed earlier, so no
 * time is reported.
 */
const FIRST_CONTACT_MS = 10_000;

/**
 * Yields the symptoms of the cluster as a whole, then of missing servers, then of each server that
 * can be reached.
 */
export function* findFleetSymptoms(
  cluster: ClusterDocument,
  ownFindings: OwnFindings,
): Generator<Symptom> {
  // `subscribers` are the followers. `following` is set only if this server is a follower itself.
  // `trouble` is "" while the cluster works.
  const { name, members, subscribers = [], absentSubscribers = [], following, trouble } = cluster;
  yield* symptomsFromWarnings(
    following ? "not-following" : classifyTrouble(cluster.lacksPort),
    trouble === "" ? [] : [trouble],
  );

  // A recovery makes a new cluster from a surviving server. `shutOut` lists the former members that
  // it was made without.
  for (const subject of cluster.shutOut ?? []) {
    yield { kind: "server-shut-out", subject, details: ["the cluster was recovered without it"] };
  }

  const otherVersions = new Set<string>();
  for (const { name: subject, protocol } of cluster.otherVersions ?? []) {
    otherVersions.add(subject);
    const details = [
      `its version is ${protocol < PROTOCOL ? "older" : "newer"} than that of ${name}`,
    ];
    yield { kind: "server-other-version", subject, details };
  }

  const reached = members.filter(({ role }) => role !== "unreachable");
  for (const { name: subject, address, since, reasons } of members.filter(
    (member) => !reached.includes(member) && !otherVersions.has(member.name),
  )) {
    const lostAtMs = Date.parse(since ?? "");
    const sinceMs = lostAtMs > ownFindings.startedAtMs + FIRST_CONTACT_MS ? lostAtMs : undefined;
    const details =
      reasons.length > 0 || address === "" ? reasons : [`no connection to ${address}`];
    yield { kind: "server-unreachable", subject, details, sinceMs };
  }

  // `follows` is the server that the follower was last connected to; "" if it has not connected
  // since a recovery.
  for (const { name: subject, follows, revision, seenAt, reasons = [] } of absentSubscribers) {
    if (otherVersions.has(subject)) continue;
    const details = [
      follows === ""
        ? "it has not connected since the recovery"
        : `it had revision ${revision} from ${follows}`,
      ...reasons,
    ];
    yield { kind: "follower-absent", subject, details, sinceMs: Date.parse(seenAt) };
  }

  // The revision that this server serves completely, if it is a follower.
  const { inForce: revision = cluster.revision, reasons = [], report } = following ?? {};
  // A follower is not among the members, so it adds itself.
  const self = following === undefined ? [] : [{ name, revision, reasons, report }];
  const servers: readonly Server[] = [...reached, ...self, ...subscribers];
  // If other servers refuse too, this server is listed with them, so that their number is right.
  const othersRefuse = servers.some((server) => server.name !== name && (server.refused ?? 0) > 0);
  for (const server of servers)
    yield* findServerSymptoms(server, cluster, ownFindings, othersRefuse);
}

const PARTS = {
  zones: "zone data",
  steering: "pools, endpoints, policies or strategies",
  maps: "maps or geographic databases",
  drains: "drains",
  signals: "health or latencies",
  store: "changes in its store",
} as const;

function* findServerSymptoms(
  server: Server,
  cluster: ClusterDocument,
  ownFindings: OwnFindings,
  othersRefuse: boolean,
): Generator<Symptom> {
  // `refused` is the number of the revision that the server refuses in whole or in part; 0 for
  // none.
  const { name: subject, revision, reasons, refused = 0, differs = [], report, store } = server;
  const isSelf = subject === cluster.name;
  // This server's own lag is listed elsewhere if the cluster has trouble, or if another service
  // reports the refusal.
  const isReportedAlready =
    isSelf && (cluster.trouble !== "" || (reasons.length > 0 && ownFindings.hasRefusal()));
  const isOutdated = revision < cluster.revision;
  // Its store is not yet known to be that of the cluster.
  const awaitsStore = store?.isShared === false;

  // A server either refuses a revision, or is only behind. Neither is listed if it is reported
  // already, except that a refusal is always listed when other servers refuse too.
  if (refused > 0 && (othersRefuse || !isReportedAlready)) {
    yield { kind: "server-refuses", subject, details: reasons, figures: { count: refused } };
  } else if (!isReportedAlready && (isOutdated || reasons.length > 0 || awaitsStore)) {
    const lag = isOutdated ? [`it serves revision ${revision}, not ${cluster.revision}`] : [];
    const copy = awaitsStore ? ["it waits for a copy of the store"] : [];
    yield { kind: "server-behind", subject, details: [...lag, ...reasons, ...copy] };
  }

  if (differs.length > 0) {
    yield {
      kind: "server-differs",
      subject,
      details: differs.map((part) => `it has other ${PARTS[part]}`),
    };
  }

  // For this server, keep only the warning of its clock, because other services report the rest.
  // For another server, keep the warnings that this one does not have too.
  const details = isSelf
    ? warnOfClock(ownFindings.clockOffsetMs)
    : (report?.warnings ?? []).filter((warning) => !ownFindings.warnings().includes(warning));
  if (details.length > 0) yield { kind: "server-warns", subject, details };
}

/**
 * Returns the symptom of a running rollout, or of one that was withdrawn recently. `rollout` has
 * the details of the last one. It is null on a follower, which does not know the guards (the checks
 * that a rollout must pass).
 */
export function findRolloutSymptoms(
  cluster: Pick<ClusterDocument, "rollout" | "revision">,
  rollout: RolloutDocument | null,
  nowMs: number,
): readonly Symptom[] {
  if (cluster.rollout) {
    // `count` is the percentage of the clients. A guard `holds` while it finds no harm. If one does
    // not, the rollout is "held" at its stage.
    const { revision, percent: count } = cluster.rollout;
    const current = rollout?.revision === revision ? rollout : null;
    const failing = (current?.servers ?? []).flatMap(({ name, guards }) =>
      guards.flatMap(({ guard, holds, text }) =>
        holds ? [] : `guard ${guard} on ${name}: ${text}`,
      ),
    );
    const subject = String(revision);
    if (failing.length > 0) return [{ kind: "rollout-held", subject, details: failing }];

    const details = [...(current?.reason ? [current.reason] : []), ...(current?.obstacles ?? [])];
    const sinceMs = current?.at ? Date.parse(current.at) : undefined;
    return [{ kind: "rollout", subject, details, figures: { count }, sinceMs }];
  }

  // A withdrawal (0 percent) that no operator has ordered (`movedBy` is "") is shown for an hour,
  // unless a later revision is in force.
  if (rollout === null || rollout.percent > 0 || rollout.movedBy !== "") return [];
  const sinceMs = Date.parse(rollout.since ?? "");
  const isRecent = nowMs < sinceMs + WITHDRAWAL_SHOWN_MS && rollout.revision > cluster.revision;
  const subject = String(rollout.revision);
  return isRecent ? [{ kind: "rollout-withdrawn", subject, details: [rollout.why], sinceMs }] : [];
}
