// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the two summaries that the Raft backend works with: the status that this server sends to
 * the others (`own`), and its view of the whole cluster (`view`). From these it decides which
 * servers to connect to, and which election messages may pass.
 */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import { lastIndex } from "../../state/raft/log.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Message } from "../../state/raft/types.ts";
import type { ClusterState } from "../../state/revision/changes.ts";
import { type WithRoster } from "../identity/roster.ts";
import { createOtherVersions } from "../protocol.ts";
import {
  type History,
  hasCaughtUp,
  isForeign,
  mayElect,
  summariseHistory,
} from "../raft/history.ts";
import type { LogOrigin } from "../raft/log-origin.ts";
import { Moves } from "../raft/moves.ts";
import type { Peers } from "../raft/peers.ts";
import { listConnectedServers, listCurrentServers } from "../raft/servers.ts";
import { createShutOut } from "../raft/shut-out.ts";
import { openSuccession, type Succession } from "../raft/succession.ts";
import type { Disk } from "./disk.ts";
import {
  applyServedReport,
  type ClusterView,
  describeHistoryTrouble,
  isOutsider,
  type Served,
  type ServedReport,
  type ServerStatus,
} from "./status.ts";

const SUSPECT =
  "the Raft log of this server was copied or truncated; it is compared with those of the other servers";

export interface KnowledgeOptions {
  readonly name: string;
  readonly stateFolder: string;
  readonly cluster: WithRoster<RaftCluster>;
  readonly state: ClusterState;
  readonly raft: Raft;
  /**
   * Knows whether the log is "suspect": copied or truncated, so that it may lack acknowledged
   * entries.
   */
  readonly origin: LogOrigin;
  readonly log: Log;
  readonly disk: Pick<Disk, "trouble">;
  /** Reads the parts of the status that change over time. */
  readonly present: () => { readonly peers: Peers | null } & Pick<
    ServerStatus,
    "vantage" | "stage" | "store"
  >;
}

export function createKnowledge(options: KnowledgeOptions) {
  const { name, cluster, state, raft, origin, log } = options;
  const startedAtMs = Date.now();
  const succession = openSuccession(options.stateFolder, raft.log);
  const moves = new Moves(options);
  const shutOut = createShutOut(state, cluster.roster);
  const otherVersions = createOtherVersions();

  let served: Served = { revision: 0, sinceMs: startedAtMs, reasons: [] };
  let loggedTrouble = "";
  let hasMetMajority = false;
  if (origin.isSuspect()) log.warn(SUSPECT);

  const buildOwnStatus = () => {
    const { peers: _, ...measured } = options.present();
    const isMember = lastIndex(raft.log) > 0;
    const ofState = {
      history: summariseHistory(raft, state),
      servers: state.servers,
      shutOut: shutOut.list(),
      otherVersions: otherVersions.list(),
    };
    const diskTrouble = options.disk.trouble();
    return { ...served, id: raft.id, isMember, diskTrouble, ...ofState, ...measured };
  };

  const view = (): ClusterView => {
    const { peers } = options.present();
    const status = buildOwnStatus();
    return {
      name,
      raft,
      state,
      startedAtMs,
      ...classifyPeers(peers, status.history, state, succession),
      own: status,
      diskTrouble: status.diskTrouble,
      portTrouble: peers?.portTrouble() ?? "",
      isSuspect: origin.isSuspect(),
      servers: listCurrentServers(cluster.servers, state.servers),
      since: peers?.since ?? new Map(),
      troubles: peers?.troubles ?? new Map(),
      refusedBy: peers?.refusedBy ?? new Set(),
    };
  };

  // True once this server has reached a majority of its own cluster, and is no outsider to it. The
  // call also records that majority.
  const checkBelonging = (current: ClusterView): boolean => {
    hasMetMajority ||= 2 * (current.statuses.size + 1) > current.servers.length;
    // A recovered server is its own majority until others have joined.
    hasMetMajority ||= state.recoveredTerm !== undefined && raft.role === "leader";
    return hasMetMajority && !isOutsider(current);
  };

  return {
    own: buildOwnStatus,
    view,
    succession,
    moves,
    shutOut,
    otherVersions,
    /** The servers to connect to. */
    connected: (current = view()) =>
      moves.redirect(listConnectedServers(cluster.servers, findLatestServers(current), raft)),
    /** Whether a Raft message may be sent or processed. */
    passes(message: Message): boolean {
      // After a recovery without this server, its cluster must not go on.
      if (succession.successor() !== "") return false;
      if (message.kind !== "prevote" && message.kind !== "vote") return true;
      const current = view();
      return !isOutsider(current) && mayElect(message, current);
    },
    /**
     * True if this server's state is known to be that of its cluster, and so may be sent to
     * followers.
     */
    belongs: (): boolean => checkBelonging(view()),
    /**
     * Clears the suspicion on the log once it has caught up, and logs conflicts of history. Call it
     * periodically.
     */
    checkHistory(current: ClusterView): void {
      // Called only to record a majority, which may be gone again when a follower connects.
      checkBelonging(current);
      if (current.isSuspect && hasCaughtUp(raft, current.statuses)) origin.accept();

      const trouble = describeHistoryTrouble(current);
      if (trouble !== "" && trouble !== loggedTrouble) log.error(trouble);
      loggedTrouble = trouble;
    },
    /** Takes a report on the revision that this server serves. */
    take(update: ServedReport): void {
      served = applyServedReport(served, update);
    },
  };
}

/**
 * Splits the reachable servers into those of this cluster and those of another. `outdated` counts
 * the latter that date from before this cluster's recovery.
 */
function classifyPeers(
  peers: Peers | null,
  ownHistory: History,
  state: ClusterState,
  succession: Succession,
) {
  const statuses = new Map<string, ServerStatus>();
  const foreign: string[] = [];
  let outdated = 0;
  for (const [name, other] of (peers?.statuses ?? []) as Iterable<[string, ServerStatus]>) {
    if (!isForeign(other.history, ownHistory, state)) {
      statuses.set(name, other);
      continue;
    }

    const { committed, recoveredTerm = 0 } = other.history!;
    foreign.push(name);
    succession.take(name, recoveredTerm);
    if (committed.term < (state.recoveredTerm ?? 0)) outdated += 1;
  }

  return { statuses, foreign, outdated, successor: succession.successor() };
}

/**
 * Returns the changes of servers as the server that is furthest ahead has them. The leader may have
 * been added while this server was away, and only the leader could send the entry that adds it.
 */
function findLatestServers({ own, state, statuses }: ClusterView): ClusterState["servers"] {
  const commitIndex = ({ history }: ServerStatus): number => history?.committed.index ?? 0;
  const latest = [...statuses.values()].reduce(
    (a, b) => (commitIndex(b) > commitIndex(a) ? b : a),
    own,
  );

  // Only additions and new addresses are adopted. A removal counts once this server has applied it.
  const newer = (latest.servers ?? []).filter(({ removed }) => !removed);
  return [
    ...state.servers.filter(({ name }) => !newer.some((change) => change.name === name)),
    ...newer,
  ];
}
