// SPDX-License-Identifier: Apache-2.0
/**
 * The part of the cluster thread that serves followers. It assembles the publishers of health
 * tables, revisions and the store, and lists the followers of all servers. `publishByRaft` sets it
 * up for Raft, and `publishByEtcd` for etcd. In documents and on the wire, a follower is called a
 * subscriber.
 */
import { withTimeout } from "../../base/system/timeout.ts";
import type { RaftReport } from "../../runtime/threads/cluster-messages.ts";
import type { EtcdCluster } from "../../state/config/node/cluster.ts";
import { leads } from "../../state/raft/raft.ts";
import type { Raft } from "../../state/raft/state.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import { NO_REPORT } from "../../state/revision/served.ts";
import type { StateTable } from "../follow/frames.ts";
import { mergeOtherVersions, type OtherVersions } from "../protocol.ts";
import type { PeerQuestion } from "../raft/peer-questions.ts";
import type { Peers } from "../raft/peers.ts";
import type { ClusterClock } from "../thread/clock.ts";
import type { Store } from "../thread/store.ts";
import { createIdentity, listenToFollowers, type OtherServers } from "./follower-port.ts";
import { followerDocument } from "./follower-statuses.ts";
import type { FollowerBoard, FollowerLists } from "./followers.ts";
import {
  createStatePublisher,
  type StatePublisher,
  type StatePublisherOptions,
} from "./publisher.ts";
import { createRevisionNotifier } from "./revision-notifier.ts";
import { openAbsences } from "./saved-absences.ts";
import { createSigner } from "./signatures.ts";
import { createStorePublishing, type StorePublishingOptions } from "./store-publishing.ts";

/** How long `azimuth fleet` waits for another server's list of followers. */
const ANSWER_MS = 1000;

/**
 * The most followers, and their most bytes, in a status in etcd. A request to etcd may have 1.5
 * MiB.
 */
const IN_ETCD_MAX = 1000;
const IN_ETCD_SIZE_MAX = 512 * 1024;
/**
 * How many octets a second a list may add to the history of etcd, if only the store has changed.
 */
const IN_ETCD_RATE_MAX = 20_000;
/** If the list is too large, only this many followers keep their reasons and reports. */
const IN_FULL_MAX = 10;

export interface Publishing extends StatePublisher {
  readonly add: FollowerBoard["add"];
  /**
   * Wraps `post`, which sends reports to the main thread. A report of a new revision, of forced
   * states or of a rollout then also updates the followers.
   */
  announce(post: (report: RaftReport) => void): (report: RaftReport) => void;
  /**
   * Sets the cluster's encoded estimate of demand, which goes to the followers with the next table.
   */
  estimate(octets: Uint8Array): void;
  /** The followers that are connected to this server. */
  followers(): readonly FollowerStatus[];
  /** The followers that were seen lately and are not connected. */
  absent(): readonly AbsentFollower[];
  /** Makes the results of changes list this follower as absent, until it connects. */
  miss(name: string): void;
  readonly count: FollowerBoard["count"];
  readonly survey: FollowerBoard["survey"];
  /** Adds the followers of all reachable servers to the document. */
  withFollowers(document: () => ClusterDocument): Promise<ClusterDocument>;
}

export interface PublishingOptions
  extends Pick<StatePublisherOptions, "readLeadership" | "tick" | "sendAll">,
    StorePublishingOptions {
  readonly stateFolder: string;
  /** The revisions and their files. The rows are in `storeFile`. */
  readonly store: Store;
  readonly clock: Pick<ClusterClock, "now">;
}

export function createPublishing(options: PublishingOptions): Publishing {
  const { name, files, store, log, readLeadership, tick, sendAll } = options;
  const absences = openAbsences(options, () => board.statuses());
  const { board, feed, miss } = createStorePublishing(options, absences);
  const sign = createSigner(name, files);
  const sendRevision = createRevisionNotifier(store, sign, board);

  /**
   * The latest table, while no follower needs it. Signing is deferred because it costs more than
   * building the table.
   */
  let unsignedTable: StateTable | null = null;
  let estimate: Uint8Array | null = null;
  const signAndSend = (): void => {
    if (unsignedTable !== null) board.table(sign({ kind: "table", ...unsignedTable }));
    unsignedTable = null;
  };
  const publish = (table: StateTable): void => {
    unsignedTable = { ...table, atMs: options.clock.now(), ...(estimate && { estimate }) };
    estimate = null;
    if (board.count() > 0) signAndSend();
  };

  const publisher = createStatePublisher({
    readLeadership,
    sendAll,
    publish,
    storeVersion: feed.version,
    ...(tick && { tick }),
  });

  return {
    ...publisher,
    close() {
      publisher.close();
      feed.close();
      absences.close();
    },
    add(socket, hello) {
      // Without followers nothing was signed or sent, so the board is brought up to date first.
      feed.send();
      signAndSend();
      return board.add(socket, hello);
    },
    estimate(octets) {
      estimate = octets;
    },
    miss,
    followers: board.statuses,
    absent: () => absences.absent(board.statuses()),
    count: board.count,
    survey: board.survey,
    announce: (post) => (report) => {
      post(report);
      if (!["revision", "forced", "staged"].includes(report.kind)) return;

      // Rows that were written under the previous revision are sent first.
      if (board.count() > 0) feed.send();
      sendRevision().catch((error) =>
        log.warn(`the revision could not be sent to the followers: ${error}`),
      );
    },
    async withFollowers(document) {
      const others = await options.others();
      // A follower that has just moved is listed by both servers. Sorting lets the entry with the
      // later revision win.
      const connected = [...others.flatMap(({ present }) => present), ...board.statuses()];
      connected.sort((a, b) => a.revision - b.revision);

      // Remember the followers of other servers too, because they may fail together with their
      // server.
      absences.seen(connected);
      absences.learn(others.flatMap(({ absent }) => absent));
      const absentSubscribers = absences.absent(connected);

      const byName = new Map(connected.map((follower) => [follower.name, follower]));
      const subscribers = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
      const { otherVersions = [], ...cluster } = document();
      return {
        ...cluster,
        subscribers: subscribers.map(followerDocument),
        absentSubscribers,
        otherVersions: mergeOtherVersions(otherVersions, (other) => byName.has(other)),
      };
    },
  };
}

/**
 * Publishing in a Raft cluster: the leader creates the health tables, and the other servers forward
 * them.
 */
export function publishByRaft({
  raft,
  peers,
  ...options
}: Omit<PublishingOptions, "readLeadership" | "sendAll" | "others"> & {
  readonly raft: Raft;
  /** Null while the thread starts. */
  readonly peers: () => Peers | null;
}): Publishing {
  return createPublishing({
    ...options,
    readLeadership() {
      // `leads` is true only once a new leader knows all that its predecessor committed. Until then
      // it publishes nothing.
      return leads(raft)
        ? { revision: currentRevisionNumber(options.store.state), term: raft.term }
        : null;
    },
    sendAll: (table) => peers()?.askAll({ kind: "table", table } satisfies PeerQuestion),
    others: createAskOthers(peers),
  });
}

/**
 * Returns a function that fetches the follower lists of the other servers. For a slow server, its
 * previous reply is used.
 */
function createAskOthers(peers: () => Peers | null): PublishingOptions["others"] {
  const lastReplies = new Map<string, FollowerLists>();
  const askOne = async (connections: Peers, name: string): Promise<void> => {
    const lists = await connections.ask(name, { kind: "followers" } satisfies PeerQuestion);
    lastReplies.set(name, lists as FollowerLists);
  };

  return async () => {
    const connections = peers();
    if (connections === null) return [];

    const requests = Promise.allSettled(
      [...connections.statuses.keys()].map((name) => askOne(connections, name)),
    );
    await withTimeout(requests, ANSWER_MS, { ref: false });
    return [...connections.statuses.keys()].flatMap((name) => lastReplies.get(name) ?? []);
  };
}

/**
 * Lists the followers of this server for its status in etcd, where the other servers read them.
 * Each write stays in the history of etcd, so `generation`, which changes every second, is left
 * out. If there are too many followers, those with the oldest revisions are kept.
 */
function listFollowersForEtcd(publishing: Pick<Publishing, "followers" | "absent">): FollowerLists {
  const sorted = publishing.followers().toSorted((a, b) => a.revision - b.revision);
  const present = sorted.slice(0, IN_ETCD_MAX).map((follower) => ({ ...follower, generation: "" }));

  const isLarge = JSON.stringify(present).length > IN_ETCD_SIZE_MAX;
  const withoutDetails = ({ refusal: _, ...follower }: FollowerStatus) => ({
    ...follower,
    reasons: [],
    report: NO_REPORT,
  });

  return {
    present: isLarge
      ? present.map((follower, i) => (i < IN_FULL_MAX ? follower : withoutDetails(follower)))
      : present,
    absent: publishing.absent().slice(0, IN_ETCD_MAX),
  };
}

/**
 * Returns `listFollowersForEtcd` with a rate limit. If only the store has changed, a long list is
 * refreshed less often.
 */
export function createFollowersForEtcd(publishing: Pick<Publishing, "followers" | "absent">) {
  // The list that was last returned, its `comparedText`, and the time until which it is reused.
  let last: { readonly lists: FollowerLists; readonly key: string; readonly until: number } | null =
    null;
  return (): FollowerLists => {
    const lists = listFollowersForEtcd(publishing);
    // The list without the fields that change with each write to the store.
    const comparedText = JSON.stringify(lists, (name, value) =>
      name === "store" || name === "digest" ? undefined : value,
    );

    if (comparedText !== last?.key || performance.now() >= last.until) {
      // A list of 100,000 octets is kept for 5 s, unless something else in it changes.
      const until = performance.now() + (JSON.stringify(lists).length / IN_ETCD_RATE_MAX) * 1000;
      last = { lists, key: comparedText, until };
    }
    return last.lists;
  };
}

/**
 * Publishing with etcd, where no server leads: each publishes its own view of health as long as it
 * reaches etcd. The tables are ordered by time, so the clocks of the servers must not be seconds
 * apart.
 */
export async function publishByEtcd(
  options: Omit<PublishingOptions, "readLeadership" | "sendAll" | "files"> & {
    readonly otherVersions: OtherVersions;
  },
  { listen, files }: NonNullable<EtcdCluster["publish"]>,
  isConnected: () => boolean,
  servers?: OtherServers,
): Promise<Publishing> {
  const { name, store } = options;
  const publishing = createPublishing({
    ...options,
    files,
    readLeadership: () =>
      isConnected() ? { revision: currentRevisionNumber(store.state), term: 0 } : null,
    tick: Date.now,
    sendAll: () => {},
  });

  const close = await listenToFollowers(
    name,
    { listen },
    createIdentity(files),
    publishing.add,
    options.otherVersions,
    servers,
  );

  return {
    ...publishing,
    close() {
      publishing.close();
      void close();
    },
  };
}
