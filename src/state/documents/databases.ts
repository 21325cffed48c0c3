// SPDX-License-Identifier: Apache-2.0
/**
 * Types of the API's documents about geographic databases, and of what-if reports, which show the
 * clients that a change would move to other POPs. The server sends them, and the command line
 * prints them or makes them itself. The messages by which servers copy a database are at the end.
 */
import type * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";
import type * as schemas from "./schema-databases.ts";

export interface WhatIfMove {
  readonly from: string;
  readonly to: string;
}

/**
 * The effect on a group of names that have the same policies. Shares are fractions of all clients,
 * 0..1.
 */
export interface WhatIfCase {
  readonly names: readonly string[];
  /** Before and after. */
  readonly policies: readonly [string, string];
  readonly moved: number;
  /** The mean scope prefix length of answers, before and after. */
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
   * The POP for resolvers that send no client subnet and query this server, before and after. It is
   * null where their own address decides. Absent if it does not change.
   */
  readonly site?: readonly [string | null, string | null];
  readonly roundTrips?: RoundTrips;
}

/** Mean round-trip times of the measured networks, before and after. */
export interface RoundTrips {
  readonly networks: number;
  /** Networks that are left out, because they get a POP that they have not measured. */
  readonly unmeasured: number;
  readonly ms: readonly [number, number];
  /** The extra time compared with the best POP. */
  readonly lostMs: readonly [number, number];
}

export interface WhatIfReport {
  readonly clients: "networks" | "list";
  /** The number of lines in the list of clients that have no address. */
  readonly skippedLines: number;
  /** Names that are steered only before the change (`gone`), or only after it (`added`). */
  readonly gone: readonly string[];
  readonly added: readonly string[];
  readonly cases: readonly WhatIfCase[];
  /** What the report could not take into account. */
  readonly warnings?: readonly string[];
}

/** The status of a geographic database that the server updates. Times are in ISO 8601. */
export type DatabaseStatus = Plain<z.infer<typeof schemas.databaseShape>>;

/** The result of an update. `new` means that a dry run would have put the version in use. */
export interface DatabaseOutcome {
  readonly result: "updated" | "new" | "current" | "refused" | "failed" | "restored";
  readonly detail: string;
  /** The clients that it moves; null if nothing was compared. */
  readonly report: WhatIfReport | null;
}

export interface DatabaseRequest {
  readonly id: string;
  readonly action: "update" | "rollback";
  readonly force: boolean;
  readonly dryRun: boolean;
}

/** A new version that is uploaded to the server. */
export interface DatabaseOffer extends Omit<DatabaseRequest, "action"> {
  readonly content: AsyncIterable<Uint8Array>;
  /** SHA-256 that it must have, in hexadecimal. */
  readonly sha256: string;
}

/** `unknown`: there is no such database. `busy`: the server is working on another version. */
export type DatabaseReply = DatabaseOutcome | { readonly result: "unknown" | "busy" };

/** An outcome as the API sends it. Shares are fractions of all clients, 0..1. */
export type DatabaseChange = Plain<z.infer<typeof schemas.databaseChangeShape>>;

/** The scope of the store's rows that name the database versions of a cluster. */
export const DATABASE_SCOPE = "databases";
/**
 * The name of the channel for databases between the control thread, which has the files, and the
 * cluster thread.
 */
export const DATABASE_LINE = "databases";

/** A request to another server for a piece of a database. */
export interface DatabaseQuestion {
  readonly kind: "database";
  /** SHA-256 of the file, in hexadecimal. */
  readonly digest: string;
  /** The offset of the piece: the number of bytes that have been received. */
  readonly at: number;
  /** The receiver must not pass the request on to other servers. */
  readonly isLast?: true;
}

/** Null if the server lacks that version. */
export type DatabasePiece = Uint8Array | null;
