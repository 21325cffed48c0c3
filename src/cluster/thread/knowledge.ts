// SPDX-License-Identifier: Apache-2.0
/** Gathers what a server of a cluster knows of itself and of the others. */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import { lastIndex } from "../../state/raft/log.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Message } from "../../state/raft/types.ts";
import type { ClusterState } from "../../state/revision/changes.ts";
import { type WithRoster } from "../identity/roster.ts";
import { type History, hasCaughtUp, historyOf, isForeign, mayElect } from "../raft/history.ts";
import type { LogOrigin } from "../raft/log-origin.ts";
import { Moves } from "../raft/moves.ts";
import type { Peers } from "../raft/peers.ts";
import { connectedServers, currentServers } from "../raft/servers.ts";
import { createShutOut } from "../raft/shut-out.ts";
import { openSuccession, type Succession } from "../raft/succession.ts";
import type { Disk } from "./disk.ts";
import {
  type ClusterView,
  historyTrouble,
  isOutsider,
  type Served,
  type ServedReport,
  type ServerStatus,
  servedAfter,
} from "./status.ts";

const SUSPECT =
  "the Raft log of this server was copied or truncated; it is compared with those of the other servers";

export interface KnowledgeOptions {
  readonly name: string;
  readonly stateFolder: string;
  readonly cluster: WithRoster<RaftCluster>;
  readonly state: ClusterState;
  readonly raft: Raft;
  readonly origin: LogOrigin;
  readonly log: Log;
  readonly disk: Pick<Disk, "trouble">;
  /** The parts that change. */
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
  let served: Served = { revision: 0, sinceMs: startedAtMs, reasons: [] };
  let logged = "";
  let hasMetMajority = false;
  if (origin.isSuspect()) log.warn(SUSPECT);
  const own = () => {
    const { peers: _, ...measured } = options.present();
    const isMember = lastIndex(raft.log) > 0;
    const ofState = {
      history: historyOf(raft, state),
      servers: state.servers,
      shutOut: shutOut.list(),
    };
    const diskTrouble = options.disk.trouble();
    return { ...served, id: raft.id, isMember, diskTrouble, ...ofState, ...measured };
  };
  const view = (): ClusterView => {
    const { peers } = options.present();
    const status = own();
    return {
      name,
      raft,
      state,
      startedAtMs,
      ...sortOut(peers, status.history, state, succession),
      own: status,
      diskTrouble: status.diskTrouble,
      portTrouble: peers?.portTrouble() ?? "",
      isSuspect: origin.isSuspect(),
      servers: currentServers(cluster.servers, state.servers),
      since: peers?.since ?? new Map(),
      troubles: peers?.troubles ?? new Map(),
      refusedBy: peers?.refusedBy ?? new Set(),
    };
  };
  const belongs = (now: ClusterView): boolean => {
    hasMetMajority ||= 2 * (now.statuses.size + 1) > now.servers.length;
    // A recovered server decides alone until others have joined.
    hasMetMajority ||= state.recoveredTerm !== undefined && raft.role === "leader";
    return hasMetMajority && !isOutsider(now);
  };
  return {
    own,
    view,
    succession,
    moves,
    shutOut,
    /** The servers to connect to. */
    connected: (now = view()) =>
      moves.redirect(connectedServers(cluster.servers, latestServers(now), raft)),
    /** Whether a message may be sent or taken in. */
    passes(message: Message): boolean {
      if (succession.successor() !== "") return false;
      if (message.kind !== "prevote" && message.kind !== "vote") return true;
      const now = view();
      return !isOutsider(now) && mayElect(message, now);
    },
    /** Its state is known to be that of this cluster, and so may be passed on to followers. */
    belongs: (): boolean => belongs(view()),
    /** To be called now and then. */
    checkHistory(now: ClusterView): void {
      belongs(now);
      if (now.isSuspect && hasCaughtUp(raft, now.statuses)) origin.accept();
      const trouble = historyTrouble(now);
      if (trouble !== "" && trouble !== logged) log.error(trouble);
      logged = trouble;
    },
    take(update: ServedReport): void {
      served = servedAfter(served, update);
    },
  };
}

/** The servers that can be reached: those of this cluster, and those of others. */
function sortOut(peers: Peers | null, own: History, state: ClusterState, succession: Succession) {
  const statuses = new Map<string, ServerStatus>();
  const foreign: string[] = [];
  let outdated = 0;
  for (const [of, other] of (peers?.statuses ?? []) as Iterable<[string, ServerStatus]>) {
    if (!isForeign(other.history, own, state)) {
      statuses.set(of, other);
      continue;
    }
    const { committed, recoveredTerm = 0 } = other.history!;
    foreign.push(of);
    succession.take(of, recoveredTerm);
    if (committed.term < (state.recoveredTerm ?? 0)) outdated += 1;
  }
  return { statuses, foreign, outdated, successor: succession.successor() };
}

/**
 * By the server that is furthest ahead. The leader may have been added while this one was away, and only
 * the leader could send the entry that adds it.
 */
function latestServers({ own, state, statuses }: ClusterView): ClusterState["servers"] {
  const indexOf = ({ history }: ServerStatus): number => history?.committed.index ?? 0;
  const latest = [...statuses.values()].reduce((a, b) => (indexOf(b) > indexOf(a) ? b : a), own);
  const newer = (latest.servers ?? []).filter(({ removed }) => !removed);
  return [...state.servers.filter(({ name }) => !newer.some((one) => one.name === name)), ...newer];
}
