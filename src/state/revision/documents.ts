// SPDX-License-Identifier: Apache-2.0
/**
 * The documents about the cluster that a server sends to operators, and the requests that it
 * accepts.
 */
import type * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";
import type { LocalForced } from "../../steering/planning/forced.ts";
import type { SharedForced } from "./changes.ts";
import type { FileDigest, Revision } from "./revision.ts";
import type * as schemas from "./schemas.ts";

/** One server, as the one that was asked knows it. */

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

/** Another share for the revision that is rolled out. */
export interface MoveRequest {
  /** Of the clients; null: the next stage. 0 withdraws the revision. */
  readonly percent: number | null;
  /** What its author has seen: nothing changes if another share of the clients has the revision now. */
  readonly after?: number | undefined;
  /** Nor does anything change if another revision is being rolled out. */
  readonly revision?: number | undefined;
  /** All clients get it even if its review has refusals. */
  readonly force?: boolean | undefined;
  readonly author: string;
  readonly reason: string;
}

/** How a new revision is rolled out; what is not given is in node.cluster.rollout. */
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

/** The files in which two revisions differ. */
export type ChangesDocument = Plain<z.infer<typeof schemas.changesShape>>;

/** What a return to an earlier revision would do. */
export type RollbackDocument = Plain<z.infer<typeof schemas.rollbackShape>>;

/** A change that is proposed: all files by path, and the content of those that are new. */
export interface ChangeRequest {
  readonly base: number;
  readonly author: string;
  readonly reason: string;
  readonly files: readonly (readonly [path: string, digest: FileDigest])[];
  readonly contents: readonly Uint8Array[];
  /** In place of `files`: those of this revision. Only for the cluster thread of the same process. */
  readonly filesOf?: number;
  /** See `Revision`. The cluster thread sets it. */
  readonly isUpgraded?: boolean;
  /** Only a part of the clients gets it at first. */
  readonly staged?: StagesRequest | undefined;
  /** It may break changes by API. Only given if it does: version 0.2.0 refuses the field. */
  readonly force?: boolean;
}

/** Questions over the socket of the cluster. */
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
  /** Forces something on all servers, or ends that (`state` null); `subject` null: everything. */
  | {
      readonly kind: "forced";
      readonly subject: string | null;
      readonly state: SharedForced["state"] | null;
      /** Further subjects of the same command: the other endpoints of an address. */
      readonly more?: readonly {
        readonly subject: string;
        readonly state: SharedForced["state"] | null;
      }[];
      /** Index of the list that it was checked against: after another change it is a conflict. */
      readonly base?: number;
    }
  /** A part of a file that is here, of PART_MAX octets at most (changes.ts). */
  | { readonly kind: "piece"; readonly digest: FileDigest; readonly offset: number }
  /** Takes a part of a file for a change to come. */
  | ({ readonly kind: "keep"; readonly digest: FileDigest } & FilePart);

export interface AgreedForced {
  /** Of the state of the cluster that has this list. */
  readonly index: number;
  readonly list: readonly SharedForced[];
}

export interface FilePart {
  /** Octets of the whole file. */
  readonly size: number;
  /** Octets before this part. */
  readonly offset: number;
  readonly data: Uint8Array;
}

/** A part as the API shows it: `data` is base64. */
export type FilePartDocument = Plain<z.infer<typeof schemas.filePartShape>>;

/** What comes of a question. */
export type ClusterReply =
  | { readonly kind: "answer"; readonly value: unknown }
  | {
      readonly kind: "refused" | "unreachable";
      readonly detail: string;
      /** With "unreachable": the server has no `node.cluster`. Otherwise its cluster thread has failed. */
      readonly hasNoCluster?: true;
    };

/** A server that is to take part, or to take part no more. */
export interface ServerOptions {
  readonly name: string;
  /** "": the one that it has. */
  readonly address: string;
  readonly removed: boolean;
  readonly author: string;
}

export type ChangeResult =
  | { readonly kind: "accepted"; readonly revision: Revision }
  | { readonly kind: "conflict"; readonly current: number }
  /** Another revision is being rolled out. */
  | { readonly kind: "busy"; readonly revision: number; readonly percent: number };

/** Answers by the kind of question. */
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
    /** Of the other servers that can be reached and have states of their own. */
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
