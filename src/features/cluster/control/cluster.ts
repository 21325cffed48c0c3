// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster as the control thread sees it: common forced states, rollouts,
 * and requests to the raft thread. Without `node.cluster` it does nothing.
 */

import { join } from "node:path";
import type { Cluster, Standing } from "../../../cluster/access.ts";
import type { VaultQuestion } from "../../../cluster/keys/vault.ts";
import type { EarlierQuestion } from "../../../cluster/thread/earlier-servers.ts";
import { clusterFamilies, type Figures, figureOf } from "../../../cluster/thread/figures.ts";
import type { NodeConfig } from "../../../config/node.ts";
import { counterBlock } from "../../../dataplane/memory.ts";
import type { ReaderInfo } from "../../../dataplane/threads.ts";
import type { ForcedReply } from "../../../documents/documents.ts";
import { healthRole } from "../../../failover/cluster-health.ts";
import type { Outcome } from "../../../health/types.ts";
import { CONTROL_SOCKET_NAME } from "../../../http/socket.ts";
import type { Loop } from "../../../job-loop/loop.ts";
import {
  COUNTER_FORMERR,
  COUNTER_NAME_ERROR,
  COUNTER_NOERROR,
  COUNTER_NOTIMP,
  COUNTER_REFUSED,
  COUNTER_SERVFAIL,
  COUNTER_YXDOMAIN,
} from "../../../layout/gen/counters.ts";
import type { ForcedRequest } from "../../../planning/forced-order.ts";
import { type AnswerTotals, createRolloutMeter } from "../../../planning/rollout-figures.ts";
import type { CoreView } from "../../../reconcile/state.ts";
import type { ClusterQuestion, ClusterReply } from "../../../revision/documents.ts";
import { type Family, single } from "../../../telemetry/metrics.ts";
import type { TransitionInput, TransitionRing } from "../../../telemetry/transitions.ts";
import type {
  ClusterReport,
  ControlCommand,
  RolloutMoved,
  StagedRevision,
} from "../../../threads/messages.ts";
import type { ForcedService } from "../../drain/service.ts";
import { createSharedForced } from "./shared-forced.ts";

/** How often the figures of a rollout are sent. Milliseconds. */
const MEASURE_MS = 5000;

export interface ClusterService extends Pick<Cluster, "standing" | "role"> {
  ask(question: ClusterQuestion | VaultQuestion | EarlierQuestion): Promise<ClusterReply>;
  force(request: ForcedRequest): ForcedReply | Promise<ForcedReply>;
  /** False for a command that is about something else. */
  take(command: ControlCommand): boolean;
  /** Results of probes. */
  probed(outcomes: readonly Outcome[]): void;
  /** Measures a rollout. */
  tick(): void;
  families(): readonly Family[];
  /** The latest revision that this server has heard of. */
  latestRevision(): number;
  /** 0 until the thread of the cluster runs. */
  figure(name: keyof Figures): number;
  /** The clock of the cluster is so much ahead of that of this server. */
  clockOffsetMs(): number;
}

export interface ClusterServiceOptions {
  readonly node: Pick<NodeConfig, "name" | "cluster" | "stateFolder">;
  readonly readers: readonly Pick<ReaderInfo, "reader">[];
  readonly xdpReader: number | null;
  readonly loop: Pick<Loop, "core" | "feed" | "publisher">;
  readonly transitions: Pick<TransitionRing, "record">;
  readonly forced: ForcedService;
  readonly now: () => number;
  readonly post: (message: ClusterReport) => void;
  /** A part of the clients is to get this revision; null: no longer. */
  readonly onStaged: (staged: StagedRevision | null) => void;
}

export function createClusterService(options: ClusterServiceOptions): ClusterService {
  const { node, loop, forced } = options;
  const { name, cluster = null, stateFolder } = node;
  const follows = healthRole(node) === "follows";
  let figures: SharedArrayBuffer | null = null;
  const ask: ClusterService["ask"] = async (question) => {
    if (cluster === null) return { kind: "unreachable", detail: "this server has no cluster" };
    const { askCluster } = await import("../../../cluster/client.ts");
    // The API records its requests itself, with their tokens.
    const audited = { ...question, isAudited: true };
    return askCluster(join(stateFolder, CONTROL_SOCKET_NAME), audited);
  };
  const figure: ClusterService["figure"] = (of) => (figures === null ? 0 : figureOf(figures, of));
  const stage = createStageMeter(options);
  const shared = createSharedForced({
    core: loop.core,
    forced,
    name,
    ask: cluster === null ? null : ask,
    follows: cluster !== null && "follow" in cluster ? cluster.follow.map((one) => one.name) : [],
  });
  return {
    ask,
    standing: createStanding(cluster, () => figures),
    role: () => roleOf(cluster, figures),
    latestRevision: () => figure("revision"),
    figure,
    force: shared.order,
    clockOffsetMs: shared.clockOffsetMs,
    take(command) {
      if (command.kind === "cluster-figures") figures = command.figures;
      else if (command.kind === "shared-forced") shared.agreed(command);
      else if (command.kind === "cluster-clock") shared.setClock(command.offsetMs);
      else if (command.kind === "staged") {
        stage.revision = command.staged?.revision ?? null;
        options.onStaged(command.staged);
      } else if (command.kind === "rollout-moved") options.transitions.record(turnOf(command));
      else return false;
      return true;
    },
    probed: stage.probed,
    tick() {
      if (cluster !== null) stage.measure();
    },
    families: () => [
      ...(figures === null ? [] : clusterFamilies(figures)),
      ...(follows ? [doubtedFamily(loop.core), ownProbesFamily(loop.core)] : []),
    ],
  };
}

function createStanding(
  cluster: NodeConfig["cluster"],
  figures: () => SharedArrayBuffer | null,
): () => Standing {
  let lastVersion = 0;
  return () => {
    const shared = figures();
    if (shared === null) return roleOf(cluster, shared);
    const version = figureOf(shared, "storeVersion");
    const isStuck = figureOf(shared, "storeMissing") > 0 && version === lastVersion;
    lastVersion = version;
    return isStuck ? "alone" : roleOf(cluster, shared);
  };
}

function roleOf(cluster: NodeConfig["cluster"], shared: SharedArrayBuffer | null): Standing {
  if (!cluster || shared === null) return cluster ? "alone" : "leader";
  const figure = (name: keyof Figures): number => figureOf(shared, name);
  if (!figure("hasLeader") || !figure("storeShared")) return "alone";
  if ("follow" in cluster) return "follower";
  return figure("actsForAll") ? "leader" : "member";
}

/** Reports what the guards of a rollout compare, now and then. */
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
      const figures = meter.sample(totalsOf(options), stage.revision, now());
      if (figures !== null) post({ kind: "stage-figures", figures });
    },
  };
  return stage;
}

function doubtedFamily({ following }: Pick<CoreView, "following">): Family {
  return single("azimuth_cluster_doubted_targets", following?.doubted.size ?? 0);
}

function ownProbesFamily({ following }: Pick<CoreView, "following">): Family {
  return single("azimuth_cluster_own_probes", following?.alone ? 1 : 0);
}

function turnOf({ revision, from, to, reason }: RolloutMoved): TransitionInput {
  const stateOf = (percent: number): string => (percent === 0 ? "not served" : `${percent} %`);
  const turn = { from: stateOf(from), to: to === 0 ? "withdrawn" : stateOf(to), reason };
  return { atMs: Date.now(), kind: "rollout", subject: `revision ${revision}`, ...turn };
}

/** Answers of all threads. */
function totalsOf({ readers, xdpReader, loop }: ClusterServiceOptions): AnswerTotals {
  const { shared } = loop.publisher.memory;
  const all = [...readers.map(({ reader }) => reader), ...(xdpReader === null ? [] : [xdpReader])];
  const blocks = all.map((reader) => counterBlock(shared, reader));
  const sum = (counters: readonly number[]): number =>
    blocks.reduce((total, block) => total + counters.reduce((all, at) => all + block[at]!, 0), 0);
  return { answers: sum(ANSWER_COUNTERS), servfail: sum([COUNTER_SERVFAIL]) };
}

/** Answers to usual queries, by RCODE. */
const ANSWER_COUNTERS = [
  COUNTER_NOERROR,
  COUNTER_FORMERR,
  COUNTER_SERVFAIL,
  COUNTER_NAME_ERROR,
  COUNTER_NOTIMP,
  COUNTER_REFUSED,
  COUNTER_YXDOMAIN,
];
