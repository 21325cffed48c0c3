// SPDX-License-Identifier: Apache-2.0
/**
 * The service that owns the API: its listeners, credentials, audit log and counters.
 *
 * The listeners open only after the start. Making a certificate would otherwise
 * delay the first table.
 */

import { join } from "node:path";
import type { MeasuringService } from "../../features/measuring/service.ts";
import { type SessionService, service as sessionService } from "../../features/sessions/service.ts";
import { service as statusService } from "../../features/status/service.ts";
import { type StoredTokens, service as tokenService } from "../../features/tokens/service.ts";
import type { ConfigurationState } from "../../reconciler/reload/config-state.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { TransferReport } from "../../runtime/dataplane/transfer-link.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import type { ControlView, ServiceKey } from "../../runtime/http/view.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { openAuditFile } from "../../runtime/telemetry/audit-file.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { AuditDocument, Status } from "../../state/documents/documents.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import type { LoadReading } from "../../steering/health/types.ts";
import { type AppOptions, type Refusal, refusals } from "./app-options.ts";
import { createAuditQueue } from "./audit-queue.ts";
import type { ApiCredentials } from "./credentials.ts";
import { type Api, type MissingListener, startApi } from "./server.ts";
import { findSignInUrl } from "./sign-in.ts";

/** A request to stop the server takes effect after this time, so that its reply is still sent. Milliseconds. */
const STOP_AFTER_MS = 50;

export interface ApiService extends Service {
  /** Opens the listeners. With `mayMiss`, a listener that cannot be opened causes a warning, not an error. */
  open(view: Omit<ControlView, "audit">, mayMiss: boolean): Promise<Api>;
  configured(): void;
  statusPart(): Pick<Status, "api">;
  metrics(): readonly Family[];
}

export interface ApiServiceOptions {
  /** The settings with which the process was started. A reload does not change them. */
  readonly node: Pick<NodeConfig, "api" | "name" | "stateFolder" | "cluster">;
  readonly configuration: { readonly state: Pick<ConfigurationState, "loaded"> };
  /** The tokens that `azimuth token add` has made. */
  readonly stored?: StoredTokens;
  readonly sessions?: SessionService;
  readonly onBrowserRequest?: NonNullable<AppOptions["onBrowserRequest"]>;
  readonly loadServices?: AppOptions["loadServices"];
  readonly log: Log;
}

/** It loads late, so its file is not imported. */
const MEASURING: ServiceKey<MeasuringService> = { name: "measuring" };

export const service = defineService("api", ({ data, configuration, services, log }) =>
  createApiService({
    node: data.node,
    configuration,
    stored: services.get(tokenService),
    sessions: services.get(sessionService),
    onBrowserRequest: (request) => services.get(MEASURING).noteRequest(request),
    loadServices: services.loadAll,
    log,
  }),
);

/** Returns the part of the control thread that routes may use. */
export function createControlView(host: Host): Omit<ControlView, "audit"> {
  const { data, services, transitions, reload } = host;
  const { cluster } = data.node;
  return {
    get: services.get,
    name: () => data.node.name,
    follows: () => (cluster && "follow" in cluster ? cluster.follow.map(({ name }) => name) : []),
    isInCluster: () => Boolean(cluster),
    requiresForce: () => host.configuration.state.loaded.node.requireForce === true,
    signInUrl: () => findSignInUrl(services.get(sessionService).config()),
    ready: services.get(statusService).ready,
    transitions: (limit, after = 0, kinds) => transitions.list({ limit, after, kinds }),
    onTransition: transitions.listen,
    reload,
    // The main thread handles it as any other SIGTERM.
    stop: () => void setTimeout(() => process.kill(process.pid, "SIGTERM"), STOP_AFTER_MS),
  };
}

export function createApiService(options: ApiServiceOptions): ApiService {
  const { node, configuration, stored, sessions, onBrowserRequest, loadServices, log } = options;
  const access = (): NodeConfig["apiAccess"] => configuration.state.loaded.node.apiAccess;
  const { stateFolder } = node;
  const refusalCounts = new Map<Refusal, number>();
  let credentials: ApiCredentials | null = null;
  let addresses: readonly string[] = [];

  const audit = openAuditFile(stateFolder);
  // `failure` returns why the last entry could not be written, or null.
  const { append: onChange, failure } = createAuditQueue(audit, log);
  const warnOfAuditFailure = (): readonly string[] =>
    failure() === null
      ? []
      : [`the last change could not be written to the audit log: ${failure()}`];

  /** The reasons why listeners are not open. The function that `onMissing` returns removes its reason. */
  const missing: string[] = [];
  const onMissing: MissingListener = (reason) => {
    missing.push(reason);
    log.error(reason);
    return () => void missing.splice(missing.indexOf(reason), 1);
  };

  return {
    async open(view, mayMiss) {
      for (const reason of refusals) refusalCounts.set(reason, 0);
      if (node.api !== null) {
        const { createApiCredentials } = await import("./credentials.ts");
        credentials = createApiCredentials({ ...node, stored, sessions, log });
        credentials.read(access());
      }

      const app: Omit<AppOptions, "address"> = {
        view: { ...view, audit: (limit, query) => finishInSlices(audit.last(limit, query)) },
        log,
        onChange,
        access: credentials,
        sessions,
        loadServices,
        ...(onBrowserRequest && { onBrowserRequest }),
        onRefused: (reason) => refusalCounts.set(reason, (refusalCounts.get(reason) ?? 0) + 1),
      };
      const api = await startApi({
        ...app,
        ...(await openForwarding(node, app)),
        listen: node.api === null ? null : { host: node.api.address, port: node.api.port },
        socketPath: join(stateFolder, CONTROL_SOCKET_NAME),
        ...(mayMiss ? { onMissing } : {}),
      });
      addresses = api.addresses;
      return api;
    },
    configured: () => credentials?.read(access()),
    /**
     * This and the next two handlers audit changes that did not come through this API: by the
     * cluster, by DNS UPDATE, and by load reports.
     */
    onCommand(command) {
      if (command.kind === "cluster-audited") onChange(command.entry);
    },
    onTransfer(report) {
      if (report.kind === "update-audited") onChange(describeUpdate(report));
    },
    onProbes(report) {
      if (report.kind === "loads") report.readings.flatMap(describePassedDrain).forEach(onChange);
    },
    warnings: () => missing,
    symptoms: () => [
      ...symptomsFromWarnings("listeners", missing),
      ...symptomsFromWarnings("disk", warnOfAuditFailure()),
    ],
    statusPart() {
      const url = addresses.find((address) => address.startsWith("http"));
      if (url === undefined || credentials === null) return { api: null };
      return { api: { url, certificate: credentials.certificate() } };
    },
    metrics: () => [
      family(
        "azimuth_api_refused_total",
        [...refusalCounts].map(([reason, value]) => ({ labels: { reason }, value })),
      ),
    ],
  };
}

/** In a cluster, answers the requests that followers forward. A follower also gets the function that forwards. */
async function openForwarding(
  { cluster, stateFolder }: ApiServiceOptions["node"],
  options: Omit<AppOptions, "address">,
): Promise<Pick<AppOptions, "passOn">> {
  if (!cluster) return {};

  const passOn = (await import("./passed-on.ts")).openPassedOn(stateFolder, options);
  return "follow" in cluster ? { passOn } : {};
}

/** Returns the audit entry for a DNS UPDATE. `denial` is null if it was allowed. */
function describeUpdate(
  report: Extract<TransferReport, { kind: "update-audited" }>,
): AuditDocument {
  const { apex: zone, key, from, follower, denial, rrsets } = report;
  return {
    at: new Date().toISOString(),
    who: `key ${key}`,
    from,
    ...(follower !== undefined && { follower }),
    operation: "update",
    parameters: { zone, rrsets },
    status: denial === null ? 200 : 403,
    detail: denial ?? "",
  };
}

/**
 * Returns an audit entry for a load report that a follower passed on. Loads come every few seconds,
 * so only one that begins or ends a drain gets an entry.
 */
function describePassedDrain({ passedDrain, figures }: LoadReading): AuditDocument[] {
  if (passedDrain === undefined) return [];

  const { follower, endpoint } = passedDrain;
  const parameters = { endpoint, draining: String(figures?.draining) };
  const sender = { at: new Date().toISOString(), who: "", from: "cluster", follower };
  return [{ ...sender, operation: "reportLoad", parameters, status: 200, detail: "" }];
}
