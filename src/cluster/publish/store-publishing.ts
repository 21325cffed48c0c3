// SPDX-License-Identifier: Apache-2.0
/** The board of a server of the cluster, with the store: rows go out, and progress comes back. */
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
import { paced } from "./paced.ts";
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
  /** By `fleet remove`: such a follower is not missed. */
  readonly isRemoved?: (name: string) => boolean;
  readonly bulk?: AskBulk;
  readonly passOn?: PassOn;
  readonly surveys?: { readonly whole: NonNullable<BoardOptions["survey"]> };
  readonly onFollowerLoad?: (name: string, note: unknown) => void;
  /** The progress of the followers has changed. */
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
  let last = NO_FOLLOWERS;
  const onProgress = paced(() => {
    const next = board.progress(departures.absent());
    if (!sameValue(next, last)) onFollowersProgress(next);
    last = next;
  });
  const everywhere = async (): Promise<readonly FollowerStatus[]> => [
    ...(await others()).flatMap(({ present }) => present),
    ...board.statuses(),
  ];
  const departures = createDepartures(everywhere, onProgress, isRemoved);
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
