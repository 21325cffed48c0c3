// SPDX-License-Identifier: Apache-2.0
/**
 * The documents about the cluster that a server sends to operators, and the requests that it
 * accepts.
 */
import type * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";
import type { LocalForced } from "../../steering/planning/forced.ts";
import type { SharedForced } from "./changes.ts";
import type { FileDigest, FilesOrigin, Revision } from "./revision.ts";
import type * as schemas from "./schemas.ts";

/** One server, as seen by the server that was asked. */
export type ClusterMember = ClusterDocument["members"][number];

export type ClusterDocument = Plain<z.infer<typeof schemas.clusterShape>>;

export interface RevisionFiles {
  readonly revision: Revision | null;
  /** Paths and digests. */
  readonly files: readonly (readonly [path: string, digest: FileDigest])[];
}

export type RevisionRollout = NonNullable<RevisionDocument["rollout"]>;

export type HistoryRow = Omit<Revision, "rollout"> & {
  readonly rollout?: RevisionRollout | undefined;
};

/** The rollout that is under way, or else the last one; revision 0 if there was none. */
export type RolloutDocument = Plain<z.infer<typeof schemas.rolloutShape>>;

export interface MoveRequest {
  /** The new percentage of the clients; null for the next stage. 0 withdraws the revision. */
  readonly percent: number | null;
  /** The percentage that the author has seen. Nothing changes if the current one differs. */
  readonly after?: number | undefined;
  /** The revision that the author means. Nothing changes if another one is being rolled out. */
  readonly revision?: number | undefined;
  /** All clients get it even if its review has refusals. */
  readonly force?: boolean | undefined;
  readonly author: string;
  readonly reason: string;
}

/** How a new revision is rolled out. The defaults come from node.cluster.rollout. */
export interface StagesRequest {
  readonly stages?: readonly number[] | undefined;
  readonly stageSecs?: number | undefined;
  /** It goes on even if names lose addresses. */
  readonly force?: boolean | undefined;
}

/** A revision as the API shows it; number 0 if there is none yet. */
export type RevisionDocument = Plain<z.infer<typeof schemas.revisionShape>>;

/** What new files would do to the changes that were made at run time. */
export type PreviewDocument = Plain<z.infer<typeof schemas.previewShape>>;

/** What the staged revision would do if all clients got it now. */
export type PromotionDocument = Plain<z.infer<typeof schemas.promotionShape>>;

export type ChangesDocument = Plain<z.infer<typeof schemas.changesShape>>;

/** What a return to an earlier revision would do. */
export type RollbackDocument = Plain<z.infer<typeof schemas.rollbackShape>>;

/** A change that is proposed: all files by path, and the content of those that are new. */
export interface ChangeRequest extends FilesOrigin {
  /**
   * The number of the revision that the author has seen. If another is in force, the result is a
   * conflict.
   */
  readonly base: number;
  readonly author: string;
  readonly reason: string;
  readonly files: readonly (readonly [path: string, digest: FileDigest])[];
  readonly contents: readonly Uint8Array[];
  /**
   * Replaces `files`: use the files of the revision with this number. Only for the cluster thread
   * of the same process.
   */
  readonly filesOf?: number;
  /** Only a part of the clients gets it at first. */
  readonly staged?: StagesRequest | undefined;
  /** Allows the revision to break changes by API. */
  readonly force?: boolean;
}

/** The requests that the cluster thread accepts on its socket. */
export type ClusterQuestion =
  | { readonly kind: "fleet" }
  | { readonly kind: "history" }
  | { readonly kind: "rollout" }
  | ({ readonly kind: "move" } & MoveRequest)
  /** `revision` null: the latest one, confirmed by a majority. */
  | { readonly kind: "files"; readonly revision: number | null }
  | { readonly kind: "content"; readonly digests: readonly FileDigest[] }
  | ({ readonly kind: "change" } & ChangeRequest)
  | ({ readonly kind: "server" } & ServerOptions)
  /** The common forced states, confirmed by a majority. */
  | { readonly kind: "forced-list" }
  /**
   * Forces a state on all servers, or ends that if `state` is null. A `subject` of null ends all
   * forced states.
   */
  | {
      readonly kind: "forced";
      readonly subject: string | null;
      readonly state: SharedForced["state"] | null;
      /** Further subjects of the same command: the other endpoints of an address. */
      readonly more?: readonly {
        readonly subject: string;
        readonly state: SharedForced["state"] | null;
      }[];
      /**
       * The index of the list that the command was checked against. If that has changed since, the
       * result is a conflict.
       */
      readonly base?: number;
    }
  /** Reads a part of a stored file, of at most PART_MAX bytes (changes.ts). */
  | { readonly kind: "piece"; readonly digest: FileDigest; readonly offset: number }
  /** Uploads a part of a file for a later change. */
  | ({ readonly kind: "keep"; readonly digest: FileDigest } & FilePart);

export interface AgreedForced {
  /** The index of the cluster state that has this list. */
  readonly index: number;
  readonly list: readonly SharedForced[];
}

export interface FilePart {
  /** The size of the whole file, in bytes. */
  readonly size: number;
  /** The position of this part in the file. */
  readonly offset: number;
  readonly data: Uint8Array;
}

/** A part as the API shows it: `data` is base64. */
export type FilePartDocument = Plain<z.infer<typeof schemas.filePartShape>>;

export type ClusterReply =
  | { readonly kind: "answer"; readonly value: unknown }
  | {
      readonly kind: "refused" | "unreachable";
      readonly detail: string;
      /** With "unreachable": the server has no `node.cluster`. Otherwise its cluster thread has failed. */
      readonly hasNoCluster?: true;
    };

export interface ServerOptions {
  readonly name: string;
  /** "" keeps the current address. */
  readonly address: string;
  readonly removed: boolean;
  readonly author: string;
}

export type ChangeResult =
  | { readonly kind: "accepted"; readonly revision: Revision }
  | { readonly kind: "conflict"; readonly current: number }
  /** Another revision is being rolled out. */
  | { readonly kind: "busy"; readonly revision: number; readonly percent: number };

export interface ClusterAnswers {
  readonly fleet: ClusterDocument;
  readonly history: readonly HistoryRow[];
  readonly rollout: RolloutDocument;
  readonly move: RolloutDocument;
  readonly files: RevisionFiles;
  readonly content: readonly Uint8Array[];
  readonly change: ChangeResult;
  readonly server: { readonly kind: "done" };
  readonly "forced-list": AgreedForced & {
    /** The local forced states of the other reachable servers that have any. */
    readonly others: readonly { readonly name: string; readonly states: readonly LocalForced[] }[];
  };
  readonly forced:
    | (AgreedForced & {
        readonly kind: "done";
        /** Servers and followers that are known to be disconnected. */
        readonly unreachable?: readonly string[];
      })
    | { readonly kind: "conflict" };
  readonly piece: FilePart;
  readonly keep: { readonly kind: "done" };
}
