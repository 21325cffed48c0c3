// SPDX-License-Identifier: Apache-2.0
/**
 * The interface between the control thread and the API. HTTP, the control socket and the command
 * line all use it. The API handles routes and JSON, and does not depend on the source of the data.
 *
 * The documents themselves are types of src/control, which the command line may import too.
 */

import type {
  DatabaseOffer,
  DatabaseReply,
  DatabaseRequest,
  DatabaseStatus,
} from "../control/databases.ts";
import type {
  AnycastOrder,
  AnycastReport,
  AuditDocument,
  ChallengeReply,
  ChallengeRequest,
  ChallengeStatus,
  ChangeResult,
  Condition,
  Destination,
  EndpointStatus,
  ExplainDocument,
  ExplainQuery,
  ForcedReply,
  ForcedRequest,
  ForcedStatus,
  HistoryPoint,
  HistorySpan,
  LatencyDocument,
  PolicyStatus,
  PopStatus,
  RecordPart,
  RecordsQuery,
  ReloadResult,
  SelectDocument,
  Status,
  TransitionDocument,
  UpgradeRequest,
  UpgradeStatus,
  ZoneAction,
  ZoneStatus,
} from "../control/documents.ts";
import type { ReportOutcome } from "../control/latencies.ts";
import type { LoadFigures } from "../health/types.ts";
import type { ClusterQuestion, ClusterReply } from "../revision/documents.ts";
import type { RRset } from "../zone/records.ts";

export type {
  AuditDocument,
  Condition,
  EndpointStatus,
  ExplainDocument,
  ExplainQuery,
  ForcedStatus,
  Status,
  StatusDocument,
  ThreadStatus,
  TransitionDocument,
  ZoneStatus,
} from "../control/documents.ts";

/** RRsets of a zone as they are to be. */
export interface RecordsChange {
  /** The serial that the zone must have; null for any. */
  readonly serial: number | null;
  readonly sets: readonly RRset[];
  /** None of the sets may exist yet. */
  readonly onlyNew: boolean;
  readonly by: string;
}

export interface ControlView {
  /** The page of metrics in Prometheus' text format 0.0.4: `exposition(families)` of telemetry. */
  metrics(): string;
  /** The process does its work: threads live, sockets are bound. */
  live(): Condition;
  /** It may take traffic: a table is in force, its data is young enough, readers keep up. */
  ready(): Condition;
  status(): Status;
  zones(): readonly ZoneStatus[];
  endpoints(): readonly EndpointStatus[];
  pops(): readonly PopStatus[];
  policies(): readonly PolicyStatus[];
  /** Where the regions of a policy go now; null if there is no such policy. */
  destinations(policy: string): readonly Destination[] | null;
  /** Oldest first. */
  history(span: HistorySpan): readonly HistoryPoint[];
  /** At most `limit`, the newest, oldest first; only those after this sequence number. */
  transitions(limit: number, after?: number): readonly TransitionDocument[];
  /** Calls back soon after each of them, until the function that it gives is called. */
  onTransition(listener: () => void): () => void;
  /** The last changes over the API: at most `limit`, the newest, oldest first. */
  audit(limit: number): readonly AuditDocument[];
  /** Takes in what an endpoint sends of its load; false if it is not to send any. */
  reportLoad(endpoint: string, figures: LoadFigures): boolean;
  /** Between regions and POPs, as browsers have measured them. */
  latencies(): readonly LatencyDocument[];
  /**
   * Takes in what the browser with this address has measured. `name` is that of which it has asked
   * its resolver.
   */
  measured(
    client: string,
    list: readonly { readonly pop: string; readonly ms: number }[],
    name?: string,
  ): ReportOutcome;
  /** Takes in what `azimuth announce` does; null if the server has no anycast prefixes. */
  reportAnycast(report: AnycastReport): AnycastOrder | null;
  /** Where a client goes now; null if no plan decides it. */
  select(name: string, client: string, type: string): SelectDocument | null;
  /** The document, or words on what is wrong with the query. */
  explain(query: ExplainQuery): ExplainDocument | { readonly error: string };
  /** Reads the configuration again; resolves when it is in force or refused. */
  reload(): Promise<ReloadResult>;
  /** Ends the server as SIGTERM does, soon after the reply. */
  stop(): void;
  /** How the last upgrade fares. */
  upgrade(): UpgradeStatus;
  /** Starts another program that is to take over; null if an upgrade is under way. */
  beginUpgrade(wish: UpgradeRequest): UpgradeStatus | null;
  /**
   * Does something with one zone; resolves when it is done (reload) or begun (the others). Null if
   * there is no such zone. `zone` is its name, absolute, in lower case.
   */
  zoneAction(zone: string, action: ZoneAction): Promise<Condition | null>;
  /** What operators force: by verbs, and by the configuration. */
  forced(): readonly ForcedStatus[];
  /** Forces something or ends that; what is refused changes nothing. */
  force(wish: ForcedRequest): ForcedReply | Promise<ForcedReply>;
  /** A part of the records that a zone serves; null if it has no data. */
  records(zone: string, query: RecordsQuery): RecordPart | null;
  /** Resolves when the change is served, or refused; null if there is no such zone. */
  changeRecords(zone: string, change: RecordsChange): Promise<ChangeResult | null>;
  /** Records of ACME challenges. */
  challenges(): readonly ChallengeStatus[];
  /** Resolves when the record is served. */
  addChallenge(wish: ChallengeRequest): Promise<ChallengeReply>;
  /** Resolves when it is gone. */
  removeChallenge(wish: Omit<ChallengeRequest, "forMs">): Promise<ChallengeReply>;
  /** The geographic databases that are kept fresh. */
  databases(): readonly DatabaseStatus[];
  /** Resolves when the new version is in use, or refused. */
  putDatabase(offer: DatabaseOffer): Promise<DatabaseReply>;
  /** Resolves when that is done. */
  changeDatabase(wish: DatabaseRequest): Promise<DatabaseReply>;
  /** What the thread of the cluster says; "unreachable" without a cluster. */
  fleet(question: ClusterQuestion): Promise<ClusterReply>;
  /** The zone in force as a master file, in pieces that are made as they are read; null without data. */
  zoneFile(zone: string): Iterable<string> | null;
}
