// SPDX-License-Identifier: Apache-2.0
/** The messages between followers and the servers that they follow. */

import type { Beliefs } from "../../../health/beliefs.ts";
import type { SavedCluster } from "../../../revision/changes.ts";
import type { FollowerStatus } from "../../../revision/followers.ts";
import type { Generation } from "../../../revision/generation.ts";

/** The first frame of a follower: what it has already. */
export interface FollowHello {
  readonly kind: "follow";
  readonly protocol: number;
  readonly name: string;
  /** Of the state of the cluster; 0 for none. */
  readonly index: number;
}

/** Follower → server. */
export type FollowerFrame =
  | FollowHello
  /** Its own status first, and then those of its own followers. */
  | { readonly kind: "report"; readonly statuses: readonly FollowerStatus[] }
  | { readonly kind: "ask"; readonly id: number; readonly question: PieceQuestion };

export interface PieceQuestion {
  readonly kind: "piece";
  readonly digest: string;
  readonly at: number;
}

/** Server → follower. */
export type PublisherFrame =
  | Signed
  /** Files that the next revision has and the last one had not: they need not be requested. */
  | { readonly kind: "files"; readonly files: readonly Uint8Array[] }
  | {
      readonly kind: "answer";
      readonly id: number;
      readonly value: unknown;
      readonly error: string;
    };

/** A message of a server of the cluster. Relays pass it on as it is. */
export interface Signed {
  readonly kind: "signed";
  readonly author: string;
  /** Its certificate, and those of intermediate authorities (DER). */
  readonly certificates: readonly Uint8Array[];
  readonly signature: Uint8Array;
  /** A `Published`, encoded. */
  readonly payload: Uint8Array;
}

export type Published =
  | ({ readonly kind: "table" } & StateTable)
  /** `saved` has the latest revision alone. */
  | { readonly kind: "revision"; readonly saved: SavedCluster };

export interface StateTable {
  readonly generation: Generation;
  readonly beliefs: Beliefs;
  /** When it was published, by the clock of the cluster (clock.ts). Not given by earlier versions. */
  readonly atMs?: number;
}
