// SPDX-License-Identifier: Apache-2.0
/** Everything that a server of a cluster does for subscribers: the part of run.ts that is about them. */
import type { EtcdCluster } from "../../src/config/node-cluster.ts";
import { currentNumber } from "../../src/fleet/changes.ts";
import type { FleetDocument } from "../../src/fleet/documents.ts";
import type { SubscriberStatus } from "../../src/fleet/subscribers.ts";
import { leads } from "../../src/raft/raft.ts";
import type { Raft } from "../../src/raft/state.ts";
import type { RaftReport } from "../../src/server/messages.ts";
import type { Log } from "../../src/telemetry/log.ts";
import type { StateTable } from "./follow-frames.ts";
import type { PeerQuestion } from "./peer-questions.ts";
import type { Peers } from "./peers.ts";
import {
  createStatePublisher,
  type StatePublisher,
  type StatePublisherOptions,
} from "./publisher.ts";
import { createRevisionNews } from "./revision-news.ts";
import { createSigner } from "./signatures.ts";
import type { Store } from "./store.ts";
import { createIdentity, listenToSubscribers, type ServerFiles } from "./subscriber-port.ts";
import { createSubscriberBoard, type SubscriberBoard, subscriberDocument } from "./subscribers.ts";

export interface Publishing extends StatePublisher {
  readonly add: SubscriberBoard["add"];
  /** What tells the main thread, and has subscribers get the same. */
  announce(post: (report: RaftReport) => void): (report: RaftReport) => void;
  /** Those of this server. */
  subscribers(): readonly SubscriberStatus[];
  readonly count: SubscriberBoard["count"];
  /** Adds those of all servers that can be reached. */
  withSubscribers(fleet: FleetDocument): Promise<FleetDocument>;
}

export interface PublishingOptions
  extends Pick<StatePublisherOptions, "lead" | "tick" | "sendAll"> {
  readonly name: string;
  readonly files: Omit<ServerFiles, "ca">;
  readonly store: Store;
  readonly log: Log;
  /** Subscribers of the other servers that can be reached. */
  readonly others: () => Promise<readonly SubscriberStatus[]>;
}

export function createPublishing(options: PublishingOptions): Publishing {
  const { name, files, store, log, lead, tick, sendAll } = options;
  const board = createSubscriberBoard(name, store);
  const sign = createSigner(name, files);
  const tellRevision = createRevisionNews(store, sign, board);
  /** The latest table as long as no subscriber needs it: a signature takes longer than the table. */
  let unsigned: StateTable | null = null;
  const passOn = (): void => {
    if (unsigned !== null) board.table(sign({ kind: "table", ...unsigned }));
    unsigned = null;
  };
  const publish = (table: StateTable): void => {
    unsigned = table;
    if (board.count() > 0) passOn();
  };
  const publisher = createStatePublisher({ lead, sendAll, publish, ...(tick && { tick }) });
  return {
    ...publisher,
    add(socket, hello) {
      passOn();
      return board.add(socket, hello);
    },
    subscribers: board.statuses,
    count: board.count,
    announce: (post) => (report) => {
      post(report);
      if (!["revision", "forced", "staged"].includes(report.kind)) return;
      tellRevision().catch((error) => log.warn(`subscribers do not get the revision: ${error}`));
    },
    async withSubscribers(fleet) {
      // One that has changed its server is known to both for a moment.
      const all = [...(await options.others()), ...board.statuses()];
      const byName = new Map(all.map((one) => [one.name, one]));
      const subscribers = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
      return { ...fleet, subscribers: subscribers.map(subscriberDocument) };
    },
  };
}

/** With a log of the servers' own: the leader publishes, and the others pass its tables on. */
export function publishAsLed({
  raft,
  peers,
  ...options
}: Pick<PublishingOptions, "name" | "files" | "store" | "log"> & {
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
    async others() {
      const asked = [...(peers()?.statuses.keys() ?? [])].map((other) =>
        peers()!
          .ask(other, { kind: "subscribers" } satisfies PeerQuestion)
          .catch(() => []),
      );
      const lists = (await Promise.all(asked)) as (readonly SubscriberStatus[] | null)[];
      return lists.flatMap((list) => list ?? []);
    },
  });
}

/**
 * With an etcd no server leads: each publishes what it believes, as long as it reaches etcd. The time
 * orders their tables, so their clocks must not be seconds apart.
 */
export async function publishByEtcd(
  { name, log, store }: Pick<PublishingOptions, "name" | "log" | "store">,
  { listen, files }: NonNullable<EtcdCluster["publish"]>,
  isConnected: () => boolean,
): Promise<Publishing> {
  const publishing = createPublishing({
    ...{ name, files, store, log },
    lead: () => (isConnected() ? { revision: currentNumber(store.state), term: 0 } : null),
    tick: Date.now,
    sendAll: () => {},
    others: async () => [],
  });
  const close = await listenToSubscribers(name, listen, createIdentity(files), publishing.add);
  return {
    ...publishing,
    close() {
      publishing.close();
      void close();
    },
  };
}
