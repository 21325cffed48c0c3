// SPDX-License-Identifier: Apache-2.0
/** Everything that a server of a cluster does for followers: the part of the cluster thread that serves them. */
import { setTimeout as pause } from "node:timers/promises";
import type { RaftReport } from "../../runtime/threads/messages.ts";
import type { EtcdCluster } from "../../state/config/node/cluster.ts";
import { leads } from "../../state/raft/raft.ts";
import type { Raft } from "../../state/raft/state.ts";
import { currentNumber } from "../../state/revision/changes.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import { NO_REPORT } from "../../state/revision/served.ts";
import type { StateTable } from "../follow/frames.ts";
import type { PeerQuestion } from "../raft/peer-questions.ts";
import type { Peers } from "../raft/peers.ts";
import type { ClusterClock } from "../thread/clock.ts";
import type { Store } from "../thread/store.ts";
import { createIdentity, listenToFollowers, type OtherServers } from "./follower-port.ts";
import { type FollowerBoard, type FollowerLists, followerDocument } from "./followers.ts";
import {
  createStatePublisher,
  type StatePublisher,
  type StatePublisherOptions,
} from "./publisher.ts";
import { createRevisionNotifier } from "./revision-notifier.ts";
import { openAbsences } from "./saved-absences.ts";
import { createSigner } from "./signatures.ts";
import { createStorePublishing, type StorePublishingOptions } from "./store-publishing.ts";

/** How long `azimuth fleet` waits for another server's list of followers. Milliseconds. */
const ANSWER_MS = 1000;

/** In a status in etcd, which takes 1.5 MiB at a time: followers, and their bytes. */
const IN_ETCD_MAX = 1000;
const IN_ETCD_SIZE_MAX = 512 * 1024;
/** What a list that differs only by changes of the store may add to the history of etcd. Octets a second. */
const IN_ETCD_RATE_MAX = 20_000;
/** Of a list with more bytes only so many keep their texts. */
const IN_FULL_MAX = 10;

export interface Publishing extends StatePublisher {
  readonly add: FollowerBoard["add"];
  /** Wraps `post`, so that followers get the same reports as the main thread. */
  announce(post: (report: RaftReport) => void): (report: RaftReport) => void;
  /** The estimate of demand goes to the followers with the next table. */
  estimate(octets: Uint8Array): void;
  /** Those of this server. */
  followers(): readonly FollowerStatus[];
  absent(): readonly AbsentFollower[];
  /** Changes name this follower as absent, until it connects. */
  miss(name: string): void;
  readonly count: FollowerBoard["count"];
  readonly survey: FollowerBoard["survey"];
  /** Adds those of all servers that can be reached. */
  withFollowers(document: () => ClusterDocument): Promise<ClusterDocument>;
}

export interface PublishingOptions
  extends Pick<StatePublisherOptions, "lead" | "tick" | "sendAll">,
    StorePublishingOptions {
  readonly stateFolder: string;
  readonly store: Store;
  readonly clock: Pick<ClusterClock, "now">;
}

export function createPublishing(options: PublishingOptions): Publishing {
  const { name, files, store, log, lead, tick, sendAll } = options;
  const absences = openAbsences(options, () => board.statuses());
  const { board, feed, miss } = createStorePublishing(options, absences);
  const sign = createSigner(name, files);
  const sendRevision = createRevisionNotifier(store, sign, board);
  /** The latest table as long as no follower needs it: a signature takes longer than the table. */
  let unsigned: StateTable | null = null;
  let estimate: Uint8Array | null = null;
  const passOn = (): void => {
    if (unsigned !== null) board.table(sign({ kind: "table", ...unsigned }));
    unsigned = null;
  };
  const publish = (table: StateTable): void => {
    unsigned = { ...table, atMs: options.clock.now(), ...(estimate && { estimate }) };
    estimate = null;
    if (board.count() > 0) passOn();
  };
  const publisher = createStatePublisher({
    lead,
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
      feed.send();
      passOn();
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
      // Rows that were written under the revision before go first.
      if (board.count() > 0) feed.send();
      sendRevision().catch((error) =>
        log.warn(`the revision could not be sent to the followers: ${error}`),
      );
    },
    async withFollowers(document) {
      const others = await options.others();
      // One that has changed its server is known to both for a moment: the later revision counts.
      const all = [...others.flatMap(({ present }) => present), ...board.statuses()];
      all.sort((a, b) => a.revision - b.revision);
      // Also those of other servers, which may be gone together with them.
      absences.seen(all);
      absences.learn(others.flatMap(({ absent }) => absent));
      const absentSubscribers = absences.absent(all);
      const byName = new Map(all.map((one) => [one.name, one]));
      const subscribers = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
      return { ...document(), subscribers: subscribers.map(followerDocument), absentSubscribers };
    },
  };
}

/** With a log of the servers' own: the leader publishes, and the others pass its tables on. */
export function publishAsLed({
  raft,
  peers,
  ...options
}: Omit<PublishingOptions, "lead" | "sendAll" | "others"> & {
  readonly raft: Raft;
  /** Null while the thread starts. */
  readonly peers: () => Peers | null;
}): Publishing {
  return createPublishing({
    ...options,
    lead() {
      // Before that it may not have applied what the leader before it has published.
      return leads(raft) ? { revision: currentNumber(options.store.state), term: raft.term } : null;
    },
    sendAll: (table) => peers()?.askAll({ kind: "table", table } satisfies PeerQuestion),
    others: createAskOthers(peers),
  });
}

/** A server that is slow to answer causes no long delay: its last answer is used. */
function createAskOthers(peers: () => Peers | null): PublishingOptions["others"] {
  const last = new Map<string, FollowerLists>();
  const askOne = async (all: Peers, name: string): Promise<void> => {
    const [present, absent] = await Promise.all([
      all.ask(name, { kind: "subscribers" } satisfies PeerQuestion),
      all.ask(name, { kind: "absent-subscribers" } satisfies PeerQuestion),
    ]);
    // Earlier versions do not know the second question.
    last.set(name, { present: present ?? [], absent: absent ?? [] } as FollowerLists);
  };
  return async () => {
    const all = peers();
    if (all === null) return [];
    const asked = Promise.allSettled([...all.statuses.keys()].map((name) => askOne(all, name)));
    await Promise.race([asked, pause(ANSWER_MS, null, { ref: false })]);
    return [...all.statuses.keys()].flatMap((name) => last.get(name) ?? []);
  };
}

/**
 * The followers of this server for its status in etcd, where the others read them. Each write stays in
 * the history of etcd, so nothing in it changes by itself. Of too many, those that lag are kept.
 */
function followersForEtcd(publishing: Pick<Publishing, "followers" | "absent">): FollowerLists {
  const all = publishing.followers().toSorted((a, b) => a.revision - b.revision);
  const present = all.slice(0, IN_ETCD_MAX).map((one) => ({ ...one, generation: "" }));
  const isLarge = JSON.stringify(present).length > IN_ETCD_SIZE_MAX;
  const brief = (one: FollowerStatus) => ({
    ...one,
    reasons: [],
    report: NO_REPORT,
  });
  return {
    present: isLarge ? present.map((one, i) => (i < IN_FULL_MAX ? one : brief(one))) : present,
    absent: publishing.absent().slice(0, IN_ETCD_MAX),
  };
}

/** The same for one status after the other. Under steady changes a long list is renewed less often. */
export function createFollowersForEtcd(publishing: Pick<Publishing, "followers" | "absent">) {
  let last: { readonly lists: FollowerLists; readonly key: string; readonly until: number } | null =
    null;
  return (): FollowerLists => {
    const lists = followersForEtcd(publishing);
    const key = JSON.stringify(lists, (name, value) =>
      name === "store" || name === "digest" ? undefined : value,
    );
    if (key !== last?.key || performance.now() >= last.until) {
      const until = performance.now() + (JSON.stringify(lists).length / IN_ETCD_RATE_MAX) * 1000;
      last = { lists, key, until };
    }
    return last.lists;
  };
}

/**
 * With an etcd no server leads: each publishes what it believes, as long as it reaches etcd. The time
 * orders their tables, so their clocks must not be seconds apart.
 */
export async function publishByEtcd(
  options: Omit<PublishingOptions, "lead" | "sendAll" | "files">,
  { listen, files }: NonNullable<EtcdCluster["publish"]>,
  isConnected: () => boolean,
  servers?: OtherServers,
): Promise<Publishing> {
  const { name, store } = options;
  const publishing = createPublishing({
    ...options,
    files,
    lead: () => (isConnected() ? { revision: currentNumber(store.state), term: 0 } : null),
    tick: Date.now,
    sendAll: () => {},
  });
  const close = await listenToFollowers(
    name,
    { listen },
    createIdentity(files),
    publishing.add,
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
