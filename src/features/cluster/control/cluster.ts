// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's link to the cluster thread. It sends requests, reads the figures that the cluster
 * thread publishes in shared memory, applies the forced states of the cluster, and measures rollouts.
 * Without `node.cluster`, requests get the reply "unreachable", and forced states apply to this server alone.
 */

import { join } from "node:path";
import {
  COUNTER_FORMERR,
  COUNTER_NAME_ERROR,
  COUNTER_NOERROR,
  COUNTER_NOTIMP,
  COUNTER_REFUSED,
  COUNTER_SERVFAIL,
  COUNTER_YXDOMAIN,
} from "../../../base/layout/gen/counters.ts";
import { type Cluster, type ClusterRole, NO_CLUSTER } from "../../../cluster/access.ts";
import type { VaultQuestion } from "../../../cluster/keys/vault.ts";
import {
  clusterFamilies,
  type Figures,
  readClusterFigure,
} from "../../../cluster/thread/figures.ts";
import type { CoreView } from "../../../reconciler/core/state.ts";
import type { Loop } from "../../../reconciler/jobs/loop.ts";
import { counterBlock } from "../../../runtime/dataplane/memory.ts";
import type { ReaderInfo } from "../../../runtime/dataplane/threads.ts";
import { healthRole } from "../../../runtime/failover/cluster-health.ts";
import { CONTROL_SOCKET_NAME } from "../../../runtime/http/socket.ts";
import { type Family, single } from "../../../runtime/telemetry/metrics.ts";
import type { TransitionInput, TransitionRing } from "../../../runtime/telemetry/transitions.ts";
import type {
  ClusterReport,
  RolloutMoved,
  StagedRevision,
} from "../../../runtime/threads/cluster-messages.ts";
import type { ControlCommand } from "../../../runtime/threads/messages.ts";
import type { NodeConfig } from "../../../state/config/node.ts";
import type { ForcedReply } from "../../../state/documents/documents.ts";
import type { ForcedQuestion } from "../../../state/documents/survey.ts";
import type { ClusterQuestion, ClusterReply } from "../../../state/revision/documents.ts";
import type { Outcome } from "../../../steering/health/types.ts";
import type { ForcedRequest } from "../../../steering/planning/forced-order.ts";
import type { ForcedService } from "../../drain/service.ts";
import { type AnswerTotals, createRolloutMeter } from "./rollout-figures.ts";
import { createSharedForced } from "./shared-forced.ts";

/** How often the figures of a rollout are sent. Milliseconds. */
const MEASURE_MS = 5000;

/** `role` and `effectiveRole` are explained at `readRole` and `createRoleCheck` below. */
export interface ClusterService extends Pick<Cluster, "effectiveRole" | "role"> {
  ask(question: ClusterQuestion | VaultQuestion): Promise<ClusterReply>;
  /** Sets or ends a forced state: a drain, or `force up` or `force down`. See shared-forced.ts. */
  force(request: ForcedRequest): ForcedReply | Promise<ForcedReply>;
  /** Whether the forced states of another server, or later ones, are in force here. */
  hasForcedList(question: ForcedQuestion): boolean;
  /** Handles a command of the cluster thread. Returns false for any other command. */
  take(command: ControlCommand): boolean;
  /**
   * Passes results of probes to the guards of a rollout, the checks that withdraw a harmful
   * revision.
   */
  probed(outcomes: readonly Outcome[]): void;
  /** Samples the figures that the guards of a rollout compare, if that is due. */
  tick(): void;
  families(): readonly Family[];
  latestRevision(): number;
  /**
   * Reads one of the numbers that the cluster thread publishes in shared memory. It is 0 until that
   * thread runs.
   */
  figure(name: keyof Figures): number;
  /** How far the clock of the cluster is ahead of this server's. */
  clockOffsetMs(): number;
}

export interface ClusterServiceOptions {
  readonly node: Pick<NodeConfig, "name" | "cluster" | "stateFolder">;
  /** The threads that answer queries. `reader` is the number of a thread's block of counters. */
  readonly readers: readonly Pick<ReaderInfo, "reader">[];
  /**
   * The number of the block of counters of XDP, which answers queries in the Linux kernel; null
   * without XDP.
   */
  readonly xdpReader: number | null;
  readonly loop: Pick<Loop, "core" | "feed" | "publisher">;
  readonly transitions: Pick<TransitionRing, "record">;
  /** The service that keeps the forced states of this server alone. */
  readonly forced: ForcedService;
  readonly survey?: Cluster["survey"];
  readonly now: () => number;
  readonly post: (message: ClusterReport) => void;
  /** Called with the revision that a share of the clients must get, and with null when its rollout ends. */
  readonly onStaged: (staged: StagedRevision | null) => void;
}

export function createClusterService(options: ClusterServiceOptions): ClusterService {
  const { node, loop, forced } = options;
  const { name, cluster = null, stateFolder } = node;
  // A follower takes over the health verdicts of the cluster, and has two more metrics for that.
  const followsHealth = healthRole(node) === "follows";
  // Null until the cluster thread has sent its shared memory.
  let figures: SharedArrayBuffer | null = null;

  const ask: ClusterService["ask"] = async (question) => {
    if (cluster === null) return NO_CLUSTER;

    const { askCluster } = await import("../../../cluster/client.ts");
    // The API writes its own audit entry, with the token. The cluster thread must not write a second one.
    const audited = { ...question, isAudited: true };
    return askCluster(join(stateFolder, CONTROL_SOCKET_NAME), audited);
  };
  const figure: ClusterService["figure"] = (key) =>
    figures === null ? 0 : readClusterFigure(figures, key);

  const stage = createStageMeter(options);
  const sharedForced = createSharedForced({
    core: loop.core,
    forced,
    name,
    survey: (question) => options.survey?.(question) ?? null,
    ask: cluster === null ? null : ask,
    /** A follower has `follow` in its settings: the servers from which it copies. */
    follows: cluster !== null && "follow" in cluster ? cluster.follow.map(({ name }) => name) : [],
  });

  return {
    ask,
    effectiveRole: createRoleCheck(cluster, () => figures),
    role: () => readRole(cluster, figures),
    latestRevision: () => figure("revision"),
    figure,
    force: sharedForced.order,
    hasForcedList: sharedForced.hasList,
    clockOffsetMs: sharedForced.clockOffsetMs,
    take(command) {
      switch (command.kind) {
        case "cluster-figures":
          figures = command.figures;
          return true;
        case "shared-forced":
          sharedForced.agreed(command);
          return true;
        case "cluster-clock":
          sharedForced.setClock(command.offsetMs);
          return true;
        case "staged":
          stage.revision = command.staged?.revision ?? null;
          options.onStaged(command.staged);
          return true;
        case "rollout-moved":
          options.transitions.record(describeMove(command));
          return true;
        default:
          return false;
      }
    },
    probed: stage.probed,
    tick() {
      if (cluster !== null) stage.measure();
    },
    families: () => [
      ...(figures === null ? [] : clusterFamilies(figures)),
      ...(followsHealth ? [doubtedFamily(loop.core), ownProbesFamily(loop.core)] : []),
    ],
  };
}

/**
 * Returns a function like `readRole`, for which a server whose store is stuck counts as "alone".
 * The store holds the changes made at run time. It is stuck if it lacks changes, and has the same
 * version as at the previous call.
 */
function createRoleCheck(
  cluster: NodeConfig["cluster"],
  figures: () => SharedArrayBuffer | null,
): () => ClusterRole {
  let lastVersion = 0;
  return () => {
    const shared = figures();
    if (shared === null) return readRole(cluster, shared);

    const version = readClusterFigure(shared, "storeVersion");
    const isStuck = readClusterFigure(shared, "storeMissing") > 0 && version === lastVersion;
    lastVersion = version;
    return isStuck ? "alone" : readRole(cluster, shared);
  };
}

/**
 * Returns the role of this server. "leader" does the work that only one server may do; a server
 * without a cluster is always that. "member" is any other voter, and "follower" a server that only
 * copies from the cluster. "alone" gets no changes now: there is no leader, or its store is not
 * known to be that of the cluster (`storeShared`).
 */
function readRole(cluster: NodeConfig["cluster"], shared: SharedArrayBuffer | null): ClusterRole {
  if (!cluster) return "leader";
  // The cluster thread has not started yet.
  if (shared === null) return "alone";

  const figure = (name: keyof Figures): number => readClusterFigure(shared, name);
  if (!figure("hasLeader") || !figure("storeShared")) return "alone";
  if ("follow" in cluster) return "follower";
  return figure("actsForAll") ? "leader" : "member";
}

function createStageMeter(options: ClusterServiceOptions) {
  const { loop, now, post } = options;
  const meter = createRolloutMeter(loop.core);
  let measuredAt = Number.NEGATIVE_INFINITY;

  const stage = {
    /** The staged revision; null without one. */
    revision: null as number | null,
    probed: (outcomes: readonly Outcome[]): void => meter.probed(outcomes, now()),
    measure(): void {
      if (now() < measuredAt + MEASURE_MS) return;
      measuredAt = now();

      const figures = meter.sample(countAnswers(options), stage.revision, now());
      if (figures !== null) post({ kind: "stage-figures", figures });
    },
  };
  return stage;
}

/**
 * The metric of the failures that the cluster reports, and that this follower's probes have not
 * confirmed.
 */
function doubtedFamily({ following }: Pick<CoreView, "following">): Family {
  return single("azimuth_cluster_doubted_targets", following?.doubted.size ?? 0);
}

/**
 * The metric is 1 while this follower relies on its own probes instead of the cluster's verdicts.
 */
function ownProbesFamily({ following }: Pick<CoreView, "following">): Family {
  return single("azimuth_cluster_own_probes", following?.alone ? 1 : 0);
}

/**
 * Builds the entry in the log of transitions for a new stage of a rollout. `from` and `to` are
 * percentages of the clients.
 */
function describeMove({ revision, from, to, reason }: RolloutMoved): TransitionInput {
  const describeShare = (percent: number): string =>
    percent === 0 ? "not served" : `${percent} %`;
  const change = {
    from: describeShare(from),
    to: to === 0 ? "withdrawn" : describeShare(to),
    reason,
  };
  return { atMs: Date.now(), kind: "rollout", subject: `revision ${revision}`, ...change };
}

function countAnswers({ readers, xdpReader, loop }: ClusterServiceOptions): AnswerTotals {
  const { shared } = loop.publisher.memory;
  const readerNumbers = readers.map(({ reader }) => reader);
  if (xdpReader !== null) readerNumbers.push(xdpReader);
  const blocks = readerNumbers.map((reader) => counterBlock(shared, reader));

  const sum = (counters: readonly number[]): number => {
    let total = 0;
    for (const block of blocks) for (const counter of counters) total += block[counter]!;
    return total;
  };
  return { answers: sum(ANSWER_COUNTERS), servfail: sum([COUNTER_SERVFAIL]) };
}

const ANSWER_COUNTERS = [
  COUNTER_NOERROR,
  COUNTER_FORMERR,
  COUNTER_SERVFAIL,
  COUNTER_NAME_ERROR,
  COUNTER_NOTIMP,
  COUNTER_REFUSED,
  COUNTER_YXDOMAIN,
];
