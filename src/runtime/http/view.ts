// SPDX-License-Identifier: Apache-2.0
/**
 * The interface between the control thread and the API: what concerns the whole server, and the way
 * to the service of each feature. Tests of routes give one without a server.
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
}

export interface ControlView {
  /** The running service of a feature. */
  get<S>(service: ServiceKey<S>): S;
  /** Of this server. */
  name(): string;
  /** The servers of a cluster that this one only follows; none if it is no follower. */
  follows(): readonly string[];
  /** `node.requireForce` is set. */
  requiresForce(): boolean;
  /** Where a browser begins to sign in by OpenID Connect; undefined if that is off. */
  signInUrl?(): string | undefined;
  /** The server may take traffic: a table is in force, its data is recent, readers keep up. */
  ready(): Condition;
  /** At most `limit`, the newest, oldest first; only those after this sequence number, and of these kinds. */
  transitions(
    limit: number,
    after?: number,
    kinds?: readonly string[],
  ): readonly TransitionDocument[];
  /** Calls back soon after each transition, until the returned function is called. */
  onTransition(listener: () => void): () => void;
  /** The last changes over the API: at most `limit`, the newest, oldest first. */
  audit(limit: number, query?: AuditQuery): Promise<readonly AuditDocument[]>;
  /** Reads the configuration again; resolves when it is in force or refused. */
  reload(): Promise<ReloadResult>;
  /** Ends the server as SIGTERM does, soon after the reply. */
  stop(): void;
}
