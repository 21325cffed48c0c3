// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the store of a server of the cluster to its followers. It creates the board of followers
 * (followers.ts) and the feed that sends them rows, and reports their combined progress, including
 * that of followers that have disconnected.
 *
 * Two lists keep track of disconnected followers. `absences` is the lasting one for operators, and
 * notes when each follower of any server was last seen. `departures` has only those that have left
 * this server and were not found at another; the result of each change names them.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import type { PassOn } from "../follow/passed.ts";
import type { AskBulk } from "../thread/bulk.ts";
import type { Store } from "../thread/store.ts";
import type { Absences } from "./absences.ts";
import { createDepartures } from "./departures.ts";
import type { BoardOptions } from "./follower-connection.ts";
import type { ServerFiles } from "./follower-port.ts";
import { type FollowersProgress, NO_FOLLOWERS } from "./follower-progress.ts";
import { createFollowerBoard, type FollowerBoard, type FollowerLists } from "./followers.ts";
import { paceWork } from "./paced.ts";
import { createSigner } from "./signatures.ts";
import { createStoreFeed, type StoreFeed, type StoreSource } from "./store-feed.ts";

export interface StorePublishingOptions {
  /** The name of this server. */
  readonly name: string;
  /** The certificate and key with which pages are signed. */
  readonly files: Omit<ServerFiles, "ca">;
  /** The revisions, whose files followers request. */
  readonly store: Pick<Store, "has" | "piece">;
  /** The store of the changes made at run time, whose rows followers get. */
  readonly storeFile: StoreSource;
  readonly log: Pick<Log, "warn">;
  /** Followers of the other servers that can be reached. */
  readonly others: () => Promise<readonly FollowerLists[]>;
  /** True for a follower that `fleet remove` has removed. It is not reported as absent. */
  readonly isRemoved?: (name: string) => boolean;
  /** Answers requests for signed zones and databases. */
  readonly bulk?: AskBulk;
  /** Takes a change that a follower forwards. */
  readonly passOn?: PassOn;
  /** `whole` surveys the whole cluster on behalf of a follower. */
  readonly surveys?: { readonly whole: NonNullable<BoardOptions["survey"]> };
  /** Takes a follower's note for the estimate of demand; null when it has disconnected. */
  readonly onFollowerLoad?: (name: string, note: unknown) => void;
  readonly onFollowersProgress: (progress: FollowersProgress) => void;
}

/** The result's `miss` counts a follower as departed, so that changes name it until it connects. */
export function createStorePublishing(
  {
    name,
    files,
    store,
    storeFile,
    log,
    others,
    isRemoved,
    onFollowersProgress,
    bulk,
    passOn,
    surveys,
    onFollowerLoad,
  }: StorePublishingOptions,
  absences: Pick<Absences, "seen" | "absent">,
): { readonly board: FollowerBoard; readonly feed: StoreFeed; miss(name: string): void } {
  // The callbacks here use `board`, `departures` and `feed`, which refer to each other. None of
  // them runs before all three exist.
  let lastProgress = NO_FOLLOWERS;
  const onProgress = paceWork(() => {
    const next = board.progress(departures.absent());
    if (!sameValue(next, lastProgress)) onFollowersProgress(next);
    lastProgress = next;
  });

  const listAllFollowers = async (): Promise<readonly FollowerStatus[]> => [
    ...(await others()).flatMap(({ present }) => present),
    ...board.statuses(),
  ];
  const departures = createDepartures(listAllFollowers, onProgress, isRemoved);

  const board: FollowerBoard = createFollowerBoard(name, store, {
    onProgress,
    onReport(statuses) {
      absences.seen(statuses);
      departures.found(statuses);
    },
    onGone(statuses) {
      // They were connected until now, so this is when they were last seen.
      absences.seen(statuses);
      departures.left(statuses);
    },
    page: (question) => feed.page(question),
    ...(bulk && { bulk }),
    ...(passOn && { passOn }),
    ...(surveys && { survey: surveys.whole }),
    ...(onFollowerLoad && { onLoad: onFollowerLoad }),
  });

  const sign = createSigner(name, files, "page");
  const feed = createStoreFeed({ source: storeFile, sign, board, log });
  // The result of a change names the departed followers, so each change checks whether they have
  // turned up at another server.
  storeFile.onChange(departures.search);
  // No follower is connected yet, so all that the last run knew count as departed.
  departures.expect(absences.absent([]));

  return { board, feed, miss: (follower) => departures.left([{ name: follower }]) };
}
