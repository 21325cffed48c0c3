// SPDX-License-Identifier: Apache-2.0
/**
 * Defines what API routes can use of the control thread: operations of the whole server, and the
 * service of each feature. Tests of routes supply an implementation without a server.
 */
import type {
  AuditDocument,
  Condition,
  ReloadResult,
  TransitionDocument,
} from "../../state/documents/documents.ts";
import type { AuditQuery } from "../telemetry/audit-file.ts";

/** Names a service and carries its type; `defineService` of src/reconciler/service-host/service.ts makes one. */
export interface ServiceKey<S> {
  readonly name: string;
  readonly create?: (host: never) => S;
  /** Takes the place of a late service that is not loaded. */
  readonly standIn?: S;
}

export interface ControlView {
  /** The running service of a feature. */
  get<S>(service: ServiceKey<S>): S;
  /** The name of this server. */
  name(): string;
  /** The servers of the cluster that this one follows; empty if it is not a follower. */
  follows(): readonly string[];
  isInCluster(): boolean;
  /** `node.requireForce` is set. */
  requiresForce(): boolean;
  /** Where a browser begins to sign in by OpenID Connect; undefined if that is off. */
  signInUrl?(): string | undefined;
  /** The server may take traffic: a table is in force, its data is recent, readers keep up. */
  ready(): Condition;
  /**
   * Returns the latest `limit` transitions, oldest first, optionally only those after a sequence
   * number and of certain kinds.
   */
  transitions(
    limit: number,
    after?: number,
    kinds?: readonly string[],
  ): readonly TransitionDocument[];
  /** Calls back soon after each transition, until the returned function is called. */
  onTransition(listener: () => void): () => void;
  /** Returns the latest `limit` changes made through the API, oldest first. */
  audit(limit: number, query?: AuditQuery): Promise<readonly AuditDocument[]>;
  /** Reads the configuration again; resolves when it is in force or refused. */
  reload(force: boolean): Promise<ReloadResult>;
  /** Ends the server as SIGTERM does, soon after the reply. */
  stop(): void;
}
