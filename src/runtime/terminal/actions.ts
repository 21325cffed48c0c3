// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the functions that commands need from other parts of the program, which this folder may
 * not import (ARCHITECTURE.md, "Direction of imports"). src/app/server/actions.ts provides them.
 *
 * A function that only one feature needs does not belong here: see `withActions` in command.ts.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { DatabaseChange, DatabaseStatus } from "../../state/documents/databases.ts";
import type {
  AuditDocument,
  BusiestDocument,
  ChallengeStatus,
  Condition,
  EndpointStatus,
  ExplainDocument,
  ForcedResult,
  HistoryPoint,
  PopStatus,
  SelectDocument,
  StatusDocument,
  TransitionDocument,
  UpgradeStatus,
  ZoneStatus,
} from "../../state/documents/documents.ts";
import type {
  ClusterDocument,
  FilePartDocument,
  PreviewDocument,
  RevisionDocument,
  RolloutDocument,
} from "../../state/revision/documents.ts";
import type { ApiAddress } from "./client.ts";
import type { OpenRemote } from "./remote.ts";

/**
 * The reason why a command has no result. `faults` are those of the configuration, if it had any.
 */
export interface Refusal {
  readonly error: string;
  readonly faults?: readonly Fault[];
}

/** Returns a JSON value with its type, or null if it has another shape. */
export type Reader<T> = (value: unknown) => T | null;

/** Readers of the documents that a server sends. */
export interface Readers {
  readonly status: Reader<StatusDocument>;
  readonly zones: Reader<readonly ZoneStatus[]>;
  readonly endpoints: Reader<readonly EndpointStatus[]>;
  readonly pops: Reader<readonly PopStatus[]>;
  readonly history: Reader<readonly HistoryPoint[]>;
  readonly busiest: Reader<BusiestDocument>;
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
  readonly preview: Reader<PreviewDocument>;
  readonly databases: Reader<readonly DatabaseStatus[]>;
  readonly databaseChange: Reader<DatabaseChange>;
}

export interface Actions {
  /** Version of this program, `0.1.0`. */
  readonly version: string;
  /** Absolute paths of its script and its Node.js, by which a server could start it. */
  readonly program: { readonly script: string; readonly node: string };
  /** Imports the readers on first use, because that is slow and a server does not need them. */
  readers(): Promise<Readers>;
  /** Runs the server until it is stopped; resolves with the exit code of the process. */
  serve(config: string): Promise<number>;
  /** Migrates a restored state folder, which the caller has locked. Resolves with warnings. */
  migrateRestored(config: string, stateFolder: string): Promise<readonly string[]>;
  /** Path of the control socket of the server that runs with `config`; null if it is not known. */
  controlSocket(config: string): Promise<string | null>;
  /** Loopback address of the API of that server; null if it has none, or if it is not known. */
  apiAddress?(config: string): Promise<ApiAddress | null>;
  /** Reads token and authorities for a server on another machine; a string is the error. */
  readonly openRemote?: OpenRemote;
}
