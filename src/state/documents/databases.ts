// SPDX-License-Identifier: Apache-2.0
/**
 * Documents on geographic databases, and on what a change moves: the command line makes and prints them,
 * and the server sends them.
 */
import type * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";
import type * as schemas from "./schema-databases.ts";

export interface WhatIfMove {
  readonly from: string;
  readonly to: string;
}

/** What changes for names that have the same policies. Parts are of all clients, 0..1. */
export interface WhatIfCase {
  readonly names: readonly string[];
  /** Before and after. */
  readonly policies: readonly [string, string];
  readonly moved: number;
  /** Mean length of the client subnet for which an answer holds, before and after. */
  readonly scopeBits: readonly [number, number];
  readonly pops: readonly {
    readonly pop: string;
    readonly before: number;
    readonly after: number;
    /** Load ÷ capacity afterwards; null if one of them is not known. */
    readonly filled: number | null;
  }[];
  /** The largest first. */
  readonly moves: readonly (WhatIfMove & {
    readonly part: number;
    readonly regions: readonly string[];
  })[];
  readonly moreMoves: number;
  /**
   * POPs of resolvers without client subnet that ask this server, before and after; null where their own
   * address decides. Not given if that does not change.
   */
  readonly site?: readonly [string | null, string | null];
  readonly roundTrips?: RoundTrips;
}

/** Means of measured networks, before and after. */
export interface RoundTrips {
  readonly networks: number;
  /** Those left out, because they get a POP that they have not measured. */
  readonly unmeasured: number;
  readonly ms: readonly [number, number];
  /** More than to the best POP. */
  readonly lostMs: readonly [number, number];
}

export interface WhatIfReport {
  readonly clients: "networks" | "list";
  /** Lines of the list without an address. */
  readonly skippedLines: number;
  /** Names that are steered in one of the two only. */
  readonly gone: readonly string[];
  readonly added: readonly string[];
  readonly cases: readonly WhatIfCase[];
  /** What is not known here. */
  readonly warnings?: readonly string[];
}

/** A geographic database that is kept fresh. Times are in ISO 8601. */
export type DatabaseStatus = Plain<z.infer<typeof schemas.databaseShape>>;

/** What came of a new version; `new` is one that a dry run would have put in use. */
export interface DatabaseOutcome {
  readonly result: "updated" | "new" | "current" | "refused" | "failed" | "restored";
  readonly detail: string;
  /** What it moves; null if nothing was compared. */
  readonly report: WhatIfReport | null;
}

/** What a server is to do with a database. */
export interface DatabaseRequest {
  readonly id: string;
  readonly action: "update" | "rollback";
  readonly force: boolean;
  readonly dryRun: boolean;
}

/** A new version that somebody sends to the server. */
export interface DatabaseOffer extends Omit<DatabaseRequest, "action"> {
  readonly content: AsyncIterable<Uint8Array>;
  /** SHA-256 that it must have, in hexadecimal. */
  readonly sha256: string;
}

/** `unknown`: there is no such database. `busy`: the server works on another version. */
export type DatabaseReply = DatabaseOutcome | { readonly result: "unknown" | "busy" };

/** An outcome as the API sends it. Parts are of all clients, 0..1. */
export type DatabaseChange = Plain<z.infer<typeof schemas.databaseChangeShape>>;

/** Of the rows in the store that name the versions of a cluster. */
export const DATABASE_SCOPE = "databases";
/** The subject of the line between the control thread, which has the files, and the cluster thread. */
export const DATABASE_LINE = "databases";

/** Asks another server for a piece of a database. */
export interface DatabaseQuestion {
  readonly kind: "database";
  /** SHA-256 of the file, in hexadecimal. */
  readonly digest: string;
  /** Octets that have come before. */
  readonly at: number;
  /** The server is not to ask others. */
  readonly isLast?: true;
}

/** Null if the server lacks that version. */
export type DatabasePiece = Uint8Array | null;
