// SPDX-License-Identifier: Apache-2.0
/**
 * The interface between the control thread and its services. The thread creates the services of the
 * registry (src/features/index.ts) in order, and calls each hook on all of them in that order.
 *
 * A service implements the hooks that it needs (`Service`), and uses the thread through `Host`:
 *
 *   export const service = defineService("example", (host) => ({
 *     warnings: () => (host.unsaved() === null ? [] : ["the state folder cannot be written"]),
 *   }));
 *
 * A service is created before the first table, so its file imports no large library. A late service is
 * loaded only when the configuration needs it, or at the first connection to the API (service-list.ts).
 */

import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { ServiceKey } from "../../runtime/http/view.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { AnyFamily } from "../../runtime/telemetry/metrics.ts";
import type { Transition, TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type {
  ControlCommand,
  ControlData,
  ControlReport,
  LastGood,
} from "../../runtime/threads/messages.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type {
  HistoryPoints,
  ReloadResult,
  Status,
  ZoneStatus,
} from "../../state/documents/documents.ts";
import type { SurveyPart, SurveyQuestion } from "../../state/documents/survey.ts";
import type { Symptoms } from "../../state/documents/symptom.ts";
import type { ServerReport } from "../../state/revision/served.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import type { ProberReport } from "../../steering/health/types.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { Catalogs } from "../desired/catalogs.ts";
import type { Composer } from "../desired/compose.ts";
import type { Joining } from "../desired/joining.ts";
import type { ControlStore, StoreUser } from "../desired/store.ts";
import type { StoredZones } from "../desired/stored-zones.ts";
import type { ControlTransfer, TransferNotice } from "../desired/transfer.ts";
import type { Loop } from "../jobs/loop.ts";
import type { EditReview } from "../live-review/edits.ts";
import type { RolloutReview } from "../live-review/rollout.ts";
import type { Configuration } from "../reload/configuration.ts";

/** A revision of a cluster that is about to be applied, without the changes of the store. */
export interface NextRevision {
  readonly state: DesiredState;
  /** Its sections as written in the file, before decoding. */
  readonly raw: Readonly<Record<string, unknown>>;
}

/** What a revision would do to changes that were made at run time, as lines for the operator. */
export interface RevisionEffects {
  /** Changes that the files of the revision override. */
  readonly overridden: readonly string[];
  /** Changes that stay in the store, but cannot be served with the revision. */
  readonly broken: readonly string[];
  /** Warnings never need `force`. */
  readonly warnings?: readonly string[];
  /** Steering before and after, with those changes. Missing if there are no such changes. */
  readonly steering?: readonly [before: DesiredState, after: DesiredState] | undefined;
}

/** The reads and writes that a service adds to a transaction of another. */
export type OtherRows = Pick<Transaction, "reads" | "writes">;

/** Hooks for the life cycle of the control thread. */
export interface Lifecycle {
  /** A configuration has come into force. `state` has the zones of the store and of catalogs too. */
  configured?(loaded: LastGood, state: DesiredState): void;
  /**
   * An operator's reload has confirmed the removals that were held back, as when a catalog drops
   * most of its zones.
   */
  confirmed?(): void;
  /** Called four times a second, from when the API listens. */
  tick?(): void;
  /**
   * The thread begins to stop. The core still accepts events, and the API still accepts requests.
   */
  stopping?(): void;
  /**
   * Called once the API is closed. The service ends its threads and timers, and saves its state.
   */
  close?(): void | Promise<void>;
}

/** Hooks for the messages of other threads. */
export interface Listener {
  /** A message of the main thread. */
  onCommand?(command: ControlCommand): void;
  /** A report of the prober, or a load that was pushed. The core may have it already. */
  onProbes?(report: ProberReport): void;
  /** A report of the transfer thread; the core gets it afterwards. */
  onTransfer?(report: TransferNotice): void;
  /** A change of state has been recorded, such as an endpoint that has gone down. */
  onTransition?(transition: Transition): void;
}

/** Hooks that add to the status, metrics and reports of the server. They must not change anything. */
export interface Reporter {
  metrics?(): readonly AnyFamily[];
  /** For `/readyz` and the status: problems that are no reason to take the server out of service. */
  warnings?(): readonly string[];
  /**
   * Called every few seconds for the list of troubles. Returns the problems of `warnings` in
   * structured form, and any others.
   */
  symptoms?(): Symptoms | Promise<Symptoms>;
  /** The service's fields of the status document. */
  statusPart?(): Partial<Status>;
  /** The service's fields of the status of a zone. */
  zonePart?(apex: string): Partial<ZoneStatus>;
  /** The service's problem with a zone. A search calls this for every zone, so it must be quick. */
  zoneTrouble?(apex: string): ZoneTrouble | null;
  /**
   * Maps each ALIAS target to the apexes of the zones that point to it. The review of changes uses
   * it.
   */
  aliasTargets?(): ReadonlyMap<string, ReadonlySet<string>>;
  /** The service's fields of the report that this server sends to its cluster, for `azimuth fleet`. */
  reportPart?(): Partial<ServerReport>;
  /**
   * The answer of this server to a survey, which is a question put to all servers of a cluster.
   * Null if the topic is not that of this service.
   */
  surveyPart?(question: SurveyQuestion): SurveyPart | Promise<SurveyPart> | null;
}

/** Hooks of a service that keeps rows in the store. */
export interface RowOwner extends StoreUser {
  /** For the preview of `apply` and `rollback`, if they change the configuration. Changes nothing. */
  previewRevision?(next: NextRevision): RevisionEffects | Promise<RevisionEffects>;
  /** The reads and writes to add to the transaction that deletes a zone. */
  rowsOfDeletion?(apex: string): Promise<OtherRows>;
  /** Raises the serials of those zones whose transfers have changed. Returns the failures, by apex. */
  raiseSerials?(apexes: readonly string[]): Promise<ReadonlyMap<string, string>>;
}

/**
 * A service implements the hooks that it needs; all are optional. It may have further methods,
 * which its API routes call.
 */
export interface Service extends Lifecycle, Listener, Reporter, RowOwner {}

/** The entry files of the threads that the control thread starts. */
export interface ThreadEntries {
  readonly compiler: URL;
  readonly strategy: URL;
  readonly database: URL;
  readonly discovery: URL;
}

/** The thread that a service runs in. */
export interface Thread {
  /** The values at the start of the thread; `configuration` has later changes. */
  readonly data: ControlData;
  readonly entries: ThreadEntries;
  readonly stateFolder: string;
  readonly log: Log;
  readonly services: Services;
  /** Sends a message to the main thread. */
  readonly post: (report: ControlReport) => void;
  /** Milliseconds of the monotonic clock, which the loop uses. */
  readonly now: () => number;
  /** Formats a time of that clock in ISO 8601. */
  readonly timeText: (instant: number) => string;
}

/** The sources of the desired state: files, store, catalogs and transfers. */
export interface Sources {
  readonly configuration: Configuration;
  /** Builds the desired state from the files and all other sources. */
  readonly composer: Composer;
  readonly catalogs: Catalogs;
  /** The zones that were created or changed through the API. */
  readonly storedZones: StoredZones;
  /** The replicated store of the changes made at run time. */
  readonly store: ControlStore;
  /** Delays changes while a server that joins a cluster merges its own store into the cluster's. */
  readonly joining: Joining;
  readonly transfer: ControlTransfer;
  /** Warns of harms in edits of the files. */
  readonly review: EditReview;
  /** Warns of changes that the revision being rolled out will not serve. */
  readonly rollout: RolloutReview;
  /** Reads all files again; resolves when they are in force or refused. */
  readonly reloadFiles: () => Promise<ReloadResult>;
  /**
   * The same on an operator's request. With `force`, or `requireForce: false`, it confirms the
   * removals that are held back: most zones of the files or of a catalog, or most names of a zone.
   */
  readonly reload: (force: boolean) => Promise<ReloadResult>;
}

/** The served state and its history. */
export interface Results {
  readonly memory: Memory;
  /** Runs the core, which decides what is compiled and published, and its jobs. */
  readonly loop: Loop;
  /** The latest changes of state, such as those of health. */
  readonly transitions: TransitionRing;
  /** Query rates and answer times of the last run; saved in one file with its transitions. */
  readonly earlierPoints: HistoryPoints | null;
  /** Why the state folder cannot be written; null if it can. */
  readonly unsaved: () => string | null;
  /** Saves the table soon, without the usual pause between saves. */
  readonly hurrySave: () => void;
  /** Resolves when a crash cannot bring back an older table. Await it before acknowledging a change. */
  readonly awaitSaved: () => Promise<void>;
  /** Passes a report to the services and to the core. */
  readonly reportProbes: (report: ProberReport) => void;
}

/** The parts of the control thread that a service may use. */
export interface Host extends Thread, Sources, Results {}

export interface ServiceDefinition<S extends Service = Service> extends ServiceKey<S> {
  readonly create: (host: Host) => S;
}

/** What decides whether a late service is needed. */
export interface Uses {
  readonly node: NodeConfig;
  /** The server has POPs, pools, probes, maps or policies. */
  readonly hasSteering: boolean;
}

/** A service that has no work, and so nothing to report, until `isNeeded` or a request of the API. */
export interface LateService {
  readonly name: string;
  readonly isNeeded: (uses: Uses) => boolean;
  readonly load: () => Promise<ServiceDefinition>;
}

export type ServiceEntry = ServiceDefinition | LateService;

export interface ZoneTrouble {
  /** `error`: clients get no answer, or will soon. */
  readonly severity: "error" | "warning";
  readonly text: string;
}

/** For `export const service` in the `service.ts` of a feature. `name` is that of its folder. */
export function defineService<S extends Service>(
  name: string,
  create: (host: Host) => S,
): ServiceDefinition<S> {
  return { name, create };
}

/** The set of all services. Each hook calls that hook of every service. */
export interface Services extends Required<Omit<Service, "symptoms">> {
  /** One list for each service. A service without this hook contributes its warnings. */
  symptoms(): Promise<readonly Symptoms[]>;
  /** Creates the services, except the late ones. No hook is called until all of them exist. */
  open(entries: readonly ServiceEntry[], host: Host): void;
  /** Resolves when the late services exist too. */
  loadAll(): Promise<void>;
  /** During its creation a service can get only those before it in the list. */
  get<S>(service: ServiceKey<S>): S;
  close(): Promise<void>;
}
