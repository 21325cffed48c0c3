// SPDX-License-Identifier: Apache-2.0
/** What is wrong with the cluster, its other servers and a rollout, for the list of troubles. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isClockWarning } from "../../../cluster/fixed-texts.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { zoneCounts } from "../../../reconciler/service-host/zone-counts.ts";
import { type Symptom, warned } from "../../../state/documents/symptom.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
  RolloutDocument,
} from "../../../state/revision/documents.ts";
import { CLUSTER_NO_PORT_NAME } from "../../../state/revision/revision.ts";
import { FEW_COPIES, hasFewCopies, type Standing } from "../../../state/revision/served.ts";

/** All in milliseconds. The documents are read again after `FRESH_MS`, and `EACH_MS` more for each follower. */
const [FRESH_MS, EACH_MS] = [1000, 10];
/** A look goes on with the last documents after `WAIT_MS`. After `SILENT_MS` they count no longer. */
const [WAIT_MS, SILENT_MS] = [1000, 5000];
const WITHDRAWAL_SHOWN_MS = 3_600_000;

const SILENT = warned("no-leader", ["the cluster thread does not answer"]);

const classifyTrouble = (lacksPort = false) => (lacksPort ? "cluster-port" : "no-leader");

export function watchFleet(
  host: Host,
  ask: (question: ClusterQuestion) => Promise<ClusterReply>,
): () => Promise<readonly Symptom[]> {
  let last = SILENT;
  let [askedAt, dueAt] = [0, 0];
  let asking: Promise<void> | null = null;
  const read = async (): Promise<void> => {
    askedAt = host.now();
    const [fleet, rollout] = await Promise.all([ask({ kind: "fleet" }), ask({ kind: "rollout" })]);
    asking = null;
    if (fleet.kind !== "answer") {
      const lacksPort = existsSync(join(host.stateFolder, CLUSTER_NO_PORT_NAME));
      last = warned(classifyTrouble(lacksPort), [fleet.detail]);
      return;
    }

    const cluster = fleet.value as ClusterDocument;
    const own = ownOf(host);
    const staged = rollout.kind === "answer" ? (rollout.value as RolloutDocument) : null;
    last = [...fleetSymptoms(cluster, own), ...rolloutSymptoms(cluster, staged, Date.now())];
    dueAt = host.now() + FRESH_MS + EACH_MS * (cluster.subscribers?.length ?? 0);
  };
  return async () => {
    if (host.now() >= dueAt) {
      asking ??= read();
      await Promise.race([asking, pause(WAIT_MS, null, { ref: false })]);
    }
    return asking !== null && host.now() > askedAt + SILENT_MS ? SILENT : last;
  };
}

/** What other services of this server report already. */
export interface Own {
  readonly startedAtMs: number;
  warnings(): readonly string[];
  /** It refuses its configuration, a zone or a table. */
  hasRefusal(): boolean;
}

/** Both functions count zones, and a calm cluster needs neither. */
function ownOf({ data, services, configuration, loop }: Host): Own {
  let warnings: readonly string[] | undefined;
  return {
    startedAtMs: data.startedAtMs,
    warnings: () => (warnings ??= services.warnings()),
    hasRefusal() {
      const { stale, failed } = zoneCounts(loop);
      return configuration.state.isRefused || stale + failed + loop.core.refusal.length > 0;
    },
  };
}

interface Server extends Standing {
  readonly name: string;
  readonly revision: number;
  readonly reasons: readonly string[];
}

/** A server that is missing so soon after the start of this one may have failed before. */
const FIRST_CONTACT_MS = 10_000;

export function* fleetSymptoms(cluster: ClusterDocument, own: Own): Generator<Symptom> {
  const { name, members, subscribers = [], absentSubscribers = [], following, trouble } = cluster;
  yield* warned(
    following ? "not-following" : classifyTrouble(cluster.lacksPort),
    trouble === "" ? [] : [trouble],
  );
  for (const subject of cluster.shutOut ?? []) {
    yield { kind: "server-shut-out", subject, details: ["the cluster was recovered without it"] };
  }
  const reached = members.filter(({ role }) => role !== "unreachable");
  for (const { name: subject, address, since, reasons } of members.filter(
    (one) => !reached.includes(one),
  )) {
    const at = Date.parse(since ?? "");
    const sinceMs = at > own.startedAtMs + FIRST_CONTACT_MS ? at : undefined;
    const details =
      reasons.length > 0 || address === "" ? reasons : [`no connection to ${address}`];
    yield { kind: "server-unreachable", subject, details, sinceMs };
  }
  for (const { name: subject, follows, revision, seenAt, reasons = [] } of absentSubscribers) {
    const details = [
      follows === ""
        ? "it has not connected since the recovery"
        : `it had revision ${revision} from ${follows}`,
      ...reasons,
    ];
    yield { kind: "follower-absent", subject, details, sinceMs: Date.parse(seenAt) };
  }
  const { inForce: revision = cluster.revision, reasons = [], report } = following ?? {};
  const self = following === undefined ? [] : [{ name, revision, reasons, report }];
  const servers: readonly Server[] = [...reached, ...self, ...subscribers];
  // Where others refuse too, their number must include this server.
  const othersRefuse = servers.some((one) => one.name !== name && (one.refused ?? 0) > 0);
  for (const server of servers) yield* serverSymptoms(server, cluster, own, othersRefuse);
  const hasEtcd = members.some(({ role }) => role === "member");
  const copies = members.map((one) => (reached.includes(one) ? one : undefined));
  yield* warned("cluster", !hasEtcd && hasFewCopies(copies) ? [FEW_COPIES] : []);
}

const PARTS = {
  zones: "zone data",
  steering: "pools, endpoints, policies or strategies",
  maps: "maps or geographic databases",
  drains: "drains",
  signals: "health or latencies",
  store: "changes in its store",
} as const;

function* serverSymptoms(
  server: Server,
  cluster: ClusterDocument,
  own: Own,
  othersRefuse: boolean,
): Generator<Symptom> {
  const { name: subject, revision, reasons, refused = 0, differs = [], report, store } = server;
  const isSelf = subject === cluster.name;
  const isSaid = isSelf && (cluster.trouble !== "" || (reasons.length > 0 && own.hasRefusal()));
  if (refused > 0 && (othersRefuse || !isSaid)) {
    yield { kind: "server-refuses", subject, details: reasons, figures: { count: refused } };
  } else if (
    !isSaid &&
    (revision < cluster.revision || reasons.length > 0 || store?.isShared === false)
  ) {
    const lag =
      revision < cluster.revision
        ? [`it serves revision ${revision}, not ${cluster.revision}`]
        : [];
    const copy = store?.isShared === false ? ["it waits for a copy of the store"] : [];
    yield { kind: "server-behind", subject, details: [...lag, ...reasons, ...copy] };
  }
  if (differs.length > 0) {
    yield {
      kind: "server-differs",
      subject,
      details: differs.map((part) => `it has other ${PARTS[part]}`),
    };
  }
  // Of this server only the clock is missing in its own symptoms.
  const details = (report?.warnings ?? []).filter((one) =>
    isSelf ? isClockWarning(one) : !own.warnings().includes(one),
  );
  if (details.length > 0) yield { kind: "server-warns", subject, details };
}

/** `staged` is null on a follower, which does not know the guards. */
export function rolloutSymptoms(
  cluster: Pick<ClusterDocument, "rollout" | "revision">,
  staged: RolloutDocument | null,
  nowMs: number,
): readonly Symptom[] {
  if (cluster.rollout) {
    const { revision, percent: count } = cluster.rollout;
    const same = staged?.revision === revision ? staged : null;
    const failing = (same?.servers ?? []).flatMap(({ name, guards }) =>
      guards.flatMap(({ guard, holds, text }) =>
        holds ? [] : `guard ${guard} on ${name}: ${text}`,
      ),
    );
    const subject = String(revision);
    if (failing.length > 0) return [{ kind: "rollout-held", subject, details: failing }];
    const details = [...(same?.reason ? [same.reason] : []), ...(same?.obstacles ?? [])];
    const sinceMs = same?.at ? Date.parse(same.at) : undefined;
    return [{ kind: "rollout", subject, details, figures: { count }, sinceMs }];
  }
  if (staged === null || staged.percent > 0 || staged.movedBy !== "") return [];
  const sinceMs = Date.parse(staged.since ?? "");
  const isNews = nowMs < sinceMs + WITHDRAWAL_SHOWN_MS && staged.revision > cluster.revision;
  const subject = String(staged.revision);
  return isNews ? [{ kind: "rollout-withdrawn", subject, details: [staged.why], sinceMs }] : [];
}
