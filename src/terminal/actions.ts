// SPDX-License-Identifier: Apache-2.0
/**
 * The functions of other parts of the program that the command line calls. They are passed to it as
 * a record.
 *
 * They are not imported, because starting a server, checking and compiling need folders beside and
 * above this one (ARCHITECTURE.md, "Direction of imports"). src/server/actions.ts fills this
 * record, and tests can fill it with a few lines.
 */

import type { Fault } from "../base/faults.ts";
import type {
  DatabaseChange,
  DatabaseOutcome,
  DatabaseStatus,
  WhatIfReport,
} from "../control/databases.ts";
import type {
  AuditDocument,
  ChallengeStatus,
  Condition,
  EndpointStatus,
  ExplainDocument,
  ExplainQuery,
  ForcedResult,
  ForcedStatus,
  HistoryPoint,
  PopStatus,
  SelectDocument,
  StatusDocument,
  TransitionDocument,
  UpgradeStatus,
  ZoneStatus,
} from "../control/documents.ts";
import type { AddressLoss } from "../control/lost-addresses.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
  FilePartDocument,
  RevisionDocument,
  RevisionFiles,
  RolloutDocument,
} from "../revision/documents.ts";
import type { FileDigest } from "../revision/revision.ts";
import type { ApiAddress } from "./client.ts";
import type { OpenRemote } from "./remote.ts";
import type { ImportSource } from "./verb-rows.ts";

export type {
  DatabaseOutcome,
  DatabaseStatus,
  WhatIfCase,
  WhatIfMove,
  WhatIfReport,
} from "../control/databases.ts";

/** What was found in a configuration and everything that it names. */
export interface CheckReport {
  readonly faults: readonly Fault[];
  /** How many there are of what, in order: `{ zones: 3, policies: 2 }`. Plural nouns as keys. */
  readonly summary: Readonly<Record<string, number>>;
}

/** What came of compiling: the file that was written, or null if faults kept it from being. */
export interface CompileReport {
  readonly faults: readonly Fault[];
  readonly written: null | {
    readonly file: string;
    readonly octets: number;
    /** Hex digest of the table. */
    readonly digest: string;
  };
}

/** Why nothing can be said. `faults` are those of the configuration, if it had any. */
export interface Refusal {
  readonly error: string;
  readonly faults?: readonly Fault[];
}

/** What was found in a master file. */
export interface ZoneReport {
  readonly faults: readonly Fault[];
  /** Null if a server would refuse it. */
  readonly zone: null | {
    /** Text form, absolute. */
    readonly apex: string;
    readonly serial: number;
    readonly records: number;
    /** Empty non-terminals included. */
    readonly owners: number;
    readonly signed: boolean;
  };
}

/** What a master file would change. */
export interface ZoneDiffReport {
  readonly faults: readonly Fault[];
  /** Null if the faults forbid the file; in canonical order, what goes before what comes. */
  readonly lines: null | readonly { readonly sign: "-" | "+"; readonly text: string }[];
}

/** What came of taking over a configuration. */
export interface ImportReport {
  /** An azimuth.yaml; null if the source could not be read. */
  readonly yaml: string | null;
  /** What was not mapped, and where it stands; line 0 is the file as a whole. */
  readonly notes: readonly {
    readonly file: string;
    readonly line: number;
    readonly text: string;
  }[];
  /** Files that the configuration needs and that were written for it. */
  readonly written?: readonly string[];
  /** For which `check` refuses the configuration. */
  readonly errors?: readonly Fault[];
}

/** Two configurations that are to be compared. */
export interface WhatIfRequest {
  readonly before: string;
  readonly after: string;
  /** A list of clients; null: networks of the maps stand for them. */
  readonly queries: string | null;
  /** Of all clients together, in the unit of the capacities; null: not looked at. */
  readonly load: number | null;
  /** POPs, pools and endpoints that are down in both. */
  readonly down: readonly string[];
  /** UNIX time in milliseconds at which both are looked at; null: now. */
  readonly atMs: number | null;
  /** Files that stand for databases of `after`, by the path that its maps name. */
  readonly databases?: ReadonlyMap<string, string>;
}

export interface DatabaseRequest {
  readonly action: "update" | "put" | "rollback";
  readonly id: string;
  /** For `put`: a file, or null for standard input. */
  readonly file?: string | null;
  readonly force: boolean;
  readonly dryRun: boolean;
}

/** One expectation; `why` is null if it holds. */
export interface TestResult {
  readonly what: string;
  readonly why: string | null;
}

export interface TestReport {
  readonly file: string;
  readonly results: readonly TestResult[];
}

/** What servers share of a configuration, by path below its folder. */
export interface SharedFiles {
  readonly files: readonly {
    readonly path: string;
    readonly digest: FileDigest;
    readonly octets: Uint8Array;
  }[];
}

/** Two revisions of a cluster, and what a server knows of endpoints now. */
export interface LossRequest {
  readonly before: RevisionFiles["files"];
  readonly after: RevisionFiles["files"];
  read(digest: FileDigest): Promise<Uint8Array>;
  readonly endpoints: readonly EndpointStatus[];
  readonly forced: readonly ForcedStatus[];
}

/** Gives a value of JSON its type back, or null if it has not the shape. */
export type Reader<T> = (value: unknown) => T | null;

/** Readers of the documents that a server sends; `replies` of the room api. */
export interface Readers {
  readonly status: Reader<StatusDocument>;
  readonly zones: Reader<readonly ZoneStatus[]>;
  readonly endpoints: Reader<readonly EndpointStatus[]>;
  readonly pops: Reader<readonly PopStatus[]>;
  readonly history: Reader<readonly HistoryPoint[]>;
  readonly transitions: Reader<readonly TransitionDocument[]>;
  readonly audit: Reader<readonly AuditDocument[]>;
  readonly challenge: Reader<ChallengeStatus>;
  readonly challenges: Reader<readonly ChallengeStatus[]>;
  readonly explain: Reader<ExplainDocument>;
  readonly select: Reader<SelectDocument>;
  readonly condition: Reader<Condition>;
  readonly upgrade: Reader<UpgradeStatus>;
  readonly forced: Reader<ForcedResult>;
  readonly fleet: Reader<ClusterDocument>;
  readonly revision: Reader<RevisionDocument>;
  readonly rollout: Reader<RolloutDocument>;
  readonly revisions: Reader<readonly RevisionDocument[]>;
  readonly filePart: Reader<FilePartDocument>;
  readonly databases: Reader<readonly DatabaseStatus[]>;
  readonly databaseChange: Reader<DatabaseChange>;
}

export interface Actions {
  /** Version of this program, `0.1.0`. */
  readonly version: string;
  /** Absolute paths of its script and its Node.js, by which a server could start it. */
  readonly program: { readonly script: string; readonly node: string };
  /** Check the documents of a server. A server needs none of them, and they take long to import. */
  readers(): Promise<Readers>;
  /** Runs the server until it is told to stop; resolves with the exit code of the process. */
  serve(config: string): Promise<number>;
  /** Runs the agent of a machine until it is told to stop; resolves with the exit code. */
  agent(file: string | undefined): Promise<number>;
  /** Announces the server of this configuration until it is told to stop; gives the exit code. */
  announce(config: string): Promise<number>;
  /** Reads everything that a server would read, and changes nothing. */
  /** `anywhere`: for all servers of a cluster, wherever they are. */
  check(config: string, anywhere?: boolean): Promise<CheckReport>;
  /** Writes the saved table that a server would start from; null is its place in the state folder. */
  compile(config: string, out: string | null): Promise<CompileReport>;
  /** The answer of a server that had just started with `config`, and had probed nothing. */
  explainOffline(config: string, query: ExplainQuery): Promise<ExplainDocument | Refusal>;
  /** The answer at a time whose table the state folder still has. */
  explainPast(
    config: string,
    query: ExplainQuery,
    atMs: number,
  ): Promise<ExplainDocument | Refusal>;
  /** What a new configuration would change for clients. */
  whatIf(wish: WhatIfRequest): Promise<WhatIfReport | Refusal>;
  /** The names that another revision would leave without addresses. */
  lostAddresses?(wish: LossRequest): Promise<readonly AddressLoss[] | Refusal>;
  /** The geographic databases that a configuration keeps fresh. */
  databases(config: string): Promise<readonly DatabaseStatus[] | Refusal>;
  /** Brings another version of one of them in use. */
  changeDatabase(config: string, wish: DatabaseRequest): Promise<DatabaseOutcome | Refusal>;
  /** The octets of a file, or of standard input for null; a text says why there are none. */
  readFile(file: string | null): Promise<Uint8Array | string>;
  /** Whether the expectations in a file hold for a configuration. */
  test(config: string, file: string): Promise<TestReport | Refusal>;
  /**
   * Reads a master file as a server would; `config` says what is steered in it. Changes nothing.
   * `isInput`: the text comes from standard input, as if it stood in `file`.
   */
  checkZone(wish: {
    readonly apex: string;
    readonly file: string;
    readonly isInput?: boolean;
    readonly config: string | null;
    readonly strict: boolean;
  }): Promise<ZoneReport | Refusal>;
  /** A master file against `served`, the text of what a server has in force. */
  diffZone(wish: {
    readonly apex: string;
    readonly file: string;
    readonly isInput?: boolean;
    readonly served: string;
    readonly steered: ZoneStatus["steered"];
  }): Promise<ZoneDiffReport>;
  /** The configuration of another server as one of ours. Zone files that must change go to a folder. */
  importConfig(from: ImportSource, file: string, zonesFolder: string): Promise<ImportReport>;
  /** Asks the cluster of the server with this control socket. */
  askFleet(controlSocket: string, question: ClusterQuestion): Promise<ClusterReply>;
  /** A configuration without section `node`, and its zone files. */
  sharedFiles(config: string): Promise<SharedFiles | Refusal>;
  /** Path of the control socket of the server that runs with `config`; null if it cannot be told. */
  controlSocket(config: string): Promise<string | null>;
  /** Where its API listens beside that; null if nowhere, or if it cannot be told. */
  apiAddress?(config: string): Promise<ApiAddress | null>;
  /** Reads token and authorities for a server on another machine; a text says what is wrong. */
  readonly openRemote?: OpenRemote;
  /** Waits until the server of this control socket has ended; false if it takes too long. */
  hasEnded(socketPath: string): Promise<boolean>;
}
