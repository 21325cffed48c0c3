// SPDX-License-Identifier: Apache-2.0
/**
 * The messages between a follower and the server that it follows. A follower receives the
 * configuration, health and store of a cluster without being a member. The store holds the changes
 * made at run time, and is sent in pages of rows.
 */

import type { SavedCluster } from "../../state/revision/changes.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import type { Generation } from "../../state/revision/generation.ts";
import type { Page } from "../../state/store/copy.ts";
import type { Progress } from "../../state/store/progress.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { Beliefs } from "../../steering/health/beliefs.ts";
import type { LoadNote } from "../load/notes.ts";
import type { FollowersProgress } from "../publish/follower-progress.ts";
import type { BranchSurvey, SurveyReply, WholeSurvey } from "../survey/messages.ts";
import type { BulkQuestion } from "../thread/bulk.ts";
import type { Passed } from "./passed.ts";

/** The first frame of a follower. It states which data the follower already has. */
export interface FollowHello {
  readonly kind: "follow";
  readonly protocol: number;
  readonly name: string;
  /** The index of the cluster state that it has; 0 for none. */
  readonly index: number;
}

/** Follower → server. */
export type FollowerFrame =
  | FollowHello
  /** Its own status first, and then those of its own followers. */
  | { readonly kind: "report"; readonly statuses: readonly FollowerStatus[] }
  | { readonly kind: "load"; readonly note: LoadNote }
  | ({ readonly kind: "progress" } & ProgressReport)
  /** A request. Its reply is the "answer" frame with the same `id`. */
  | { readonly kind: "ask"; readonly id: number; readonly question: FollowerQuestion };

export type FollowerQuestion =
  | PieceQuestion
  | PageQuestion
  | BulkQuestion
  | Passed
  | WholeSurvey
  | SurveyReply;

/** How much of the store a follower serves. */
export interface ProgressReport {
  /** How far its threads have applied the store. */
  readonly progress: Progress;
  /** Why it cannot save changes; "" if it can. */
  readonly trouble: string;
  /** The progress of its own followers, if it is a relay. */
  readonly behind: FollowersProgress;
}

/** Requests the rows of the store after a cursor. The reply is a signed `PlacedPage`. */
export interface PageQuestion {
  readonly kind: "page";
  readonly after: Cursor;
  /** The page must be of this version of the store, or of a later one. */
  readonly atLeast: number;
}

/** Rows of the store, and where they begin. */
export interface PlacedPage extends Page {
  readonly after: Cursor;
}

/** A signed `PlacedPage`, with the version of its head. */
export interface PageUpdate {
  readonly version: number;
  readonly signed: Signed;
}

/** Requests the piece of a revision's file that begins at the offset `at`. */
export interface PieceQuestion {
  readonly kind: "piece";
  readonly digest: string;
  readonly at: number;
}

/** Server → follower. */
export type PublisherFrame =
  | Signed
  /** The follower replies with a `SurveyReply`. */
  | (BranchSurvey & { readonly id: number })
  /** The latest changes of the store: a `PlacedPage`. */
  | { readonly kind: "rows"; readonly signed: Signed }
  /**
   * The files that are new in the next revision. They are pushed so that they need not be
   * requested.
   */
  | { readonly kind: "files"; readonly files: readonly Uint8Array[] }
  | {
      readonly kind: "answer";
      readonly id: number;
      readonly value: unknown;
      /** "" on success. */
      readonly error: string;
    };

/** A message that a server of the cluster has signed. Relays forward it unchanged. */
export interface Signed {
  readonly kind: "signed";
  /** The name of the server that has signed. */
  readonly author: string;
  /** Its certificate, and those of intermediate authorities (DER). */
  readonly certificates: readonly Uint8Array[];
  readonly signature: Uint8Array;
  /** A `Published`, a `PlacedPage`, an `OfferPage` or a piece of a secondary zone, encoded. */
  readonly payload: Uint8Array;
}

export type Published =
  | ({ readonly kind: "table" } & StateTable)
  /** `saved` contains only the latest revision. */
  | { readonly kind: "revision"; readonly saved: SavedCluster };

/** The cluster's view of the health of all endpoints. */
export interface StateTable {
  /**
   * Orders the tables: by revision, by the term of the publisher, and by a counter within that
   * term.
   */
  readonly generation: Generation;
  /** The health status of each endpoint. */
  readonly beliefs: Beliefs;
  /** When it was published, by the clock of the cluster (clock.ts). Set by the server that signs it. */
  readonly atMs?: number;
  /** The version of the store at that time; absent for an empty store. */
  readonly storeVersion?: number;
  /** The load estimate (see `LoadUpdate`). Only the first table after a new estimate has it. */
  readonly estimate?: Uint8Array;
}
