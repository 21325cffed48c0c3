// SPDX-License-Identifier: Apache-2.0
/**
 * Documents on geographic databases, and on what a change moves: the command line makes and prints them,
 * and the server sends them.
 */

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
}

export interface WhatIfReport {
  readonly clients: "networks" | "list";
  /** Lines of the list without an address. */
  readonly skippedLines: number;
  /** Names that are steered in one of the two only. */
  readonly gone: readonly string[];
  readonly added: readonly string[];
  readonly cases: readonly WhatIfCase[];
}

/** A geographic database that is kept fresh. Times are in ISO 8601. */
export interface DatabaseStatus {
  readonly id: string;
  readonly file: string;
  /** When its vendor built the version in use; null if there is none, or if it does not say so. */
  readonly builtAt: string | null;
  /** What became of the last version that was offered. */
  readonly state: "none" | "updated" | "refused" | "restored";
  readonly detail: string;
  readonly lookedAt: string | null;
  /** Why the last look for a new version failed; "" if it did not. */
  readonly error: string;
  readonly hasPrevious: boolean;
}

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
export interface DatabaseChange {
  readonly result: DatabaseOutcome["result"];
  readonly detail: string;
  /** Empty if nothing was compared. */
  readonly cases: readonly {
    readonly names: readonly string[];
    readonly policy: string;
    readonly moved: number;
    readonly pops: readonly {
      readonly pop: string;
      readonly before: number;
      readonly after: number;
    }[];
    readonly moves: readonly {
      readonly from: string;
      readonly to: string;
      readonly part: number;
      readonly regions: readonly string[];
    }[];
    readonly moreMoves: number;
  }[];
}
