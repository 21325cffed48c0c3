// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the store of a server of the cluster to its followers. It creates the board of followers
 * (followers.ts) and the feed that sends them rows, and reports their combined progress, including
 * that of followers that have disconnected.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import type { PassOn } from "../follow/passed.ts";
import type { AskBulk } from "../thread/bulk.ts";
import type { Store } from "../thread/store.ts";
import type { Absences } from "./absences.ts";
import { createDepartures } from "./departures.ts";
import type { ServerFiles } from "./follower-port.ts";
import { type FollowersProgress, NO_FOLLOWERS } from "./follower-progress.ts";
import {
  type BoardOptions,
  createFollowerBoard,
  type FollowerBoard,
  type FollowerLists,
} from "./followers.ts";
import { paceWork } from "./paced.ts";
import { createSigner } from "./signatures.ts";
import { createStoreFeed, type StoreFeed, type StoreSource } from "./store-feed.ts";

export interface StorePublishingOptions {
  readonly name: string;
  readonly files: Omit<ServerFiles, "ca">;
  readonly store: Pick<Store, "has" | "piece">;
  readonly storeFile: StoreSource;
  readonly log: Pick<Log, "warn">;
  /** Followers of the other servers that can be reached. */
  readonly others: () => Promise<readonly FollowerLists[]>;
  /** True for a follower that `fleet remove` has removed. It is not reported as absent. */
  readonly isRemoved?: (name: string) => boolean;
  readonly bulk?: AskBulk;
  readonly passOn?: PassOn;
  readonly surveys?: { readonly whole: NonNullable<BoardOptions["survey"]> };
  readonly onFollowerLoad?: (name: string, note: unknown) => void;
  /** Called when the progress of the followers has changed. */
  readonly onFollowersProgress: (progress: FollowersProgress) => void;
}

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
  storeFile.onChange(departures.search);
  departures.expect(absences.absent([]));

  return { board, feed, miss: (follower) => departures.left([{ name: follower }]) };
}
