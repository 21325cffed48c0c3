// SPDX-License-Identifier: Apache-2.0
/**
 * The API of the server: its listeners, access rights and counters.
 *
 * It is opened only after the start, because a certificate and the HTTP libraries take time that
 * the first table needs.
 */
import { join } from "node:path";
import { openAuditFile } from "../../src/api/audit-file.ts";
import type { ApiCredentials } from "../../src/api/credentials.ts";
import type { Refusal } from "../../src/api/gate.ts";
import type { Api, MissingListener } from "../../src/api/server.ts";
import { reasonOf } from "../../src/base/reason.ts";
import type { NodeConfig } from "../../src/config/node.ts";
import type { AuditDocument, Status } from "../../src/control/documents.ts";
import { CONTROL_SOCKET_NAME } from "../../src/http/socket.ts";
import type { ControlView } from "../../src/http/view.ts";
import type { ConfigurationState } from "../../src/reload/configuration.ts";
import type { Log } from "../../src/telemetry/log.ts";
import type { Family } from "../../src/telemetry/metrics.ts";

export interface ApiService {
  /** Opens the listeners; `onMissing` gets why one could not be opened, if the others are kept then. */
  open(view: Omit<ControlView, "audit">, onMissing: MissingListener | null): Promise<Api>;
  /** A configuration is in force, or a file that it names has changed. */
  configured(): void;
  status(): Status["api"];
  families(): readonly Family[];
}

export interface ApiServiceOptions {
  /** As the process was started with it. */
  readonly node: Pick<NodeConfig, "api" | "name" | "stateFolder">;
  readonly configuration: { readonly state: Pick<ConfigurationState, "loaded"> };
  readonly log: Log;
}

export function createApiService({ node, configuration, log }: ApiServiceOptions): ApiService {
  const access = (): NodeConfig["apiAccess"] => configuration.state.loaded.node.apiAccess;
  const { stateFolder } = node;
  const refused = new Map<Refusal, number>();
  let credentials: ApiCredentials | null = null;
  let addresses: readonly string[] = [];
  const audit = openAuditFile(stateFolder);
  const onChange = (entry: AuditDocument): void => {
    try {
      audit.append(entry);
    } catch (error) {
      // Here at least it is complete.
      log.error({ ...entry, reason: reasonOf(error) }, "the audit log cannot be written");
    }
  };
  return {
    async open(view, onMissing) {
      const [{ startApi }, { createApiCredentials }, { refusals }] = await Promise.all([
        import("../../src/api/server.ts"),
        import("../../src/api/credentials.ts"),
        import("../../src/api/gate.ts"),
      ]);
      for (const why of refusals) refused.set(why, 0);
      if (node.api !== null) {
        credentials = createApiCredentials({ ...node, log });
        credentials.read(access());
      }
      const api = await startApi({
        view: { ...view, audit: audit.last },
        listen: node.api === null ? null : { host: node.api.address, port: node.api.port },
        socketPath: join(stateFolder, CONTROL_SOCKET_NAME),
        log,
        onChange,
        access: credentials,
        onRefused: (why) => refused.set(why, (refused.get(why) ?? 0) + 1),
        ...(onMissing === null ? {} : { onMissing }),
      });
      addresses = api.addresses;
      return api;
    },
    configured: () => credentials?.read(access()),
    status() {
      const url = addresses.find((one) => one.startsWith("http"));
      if (url === undefined || credentials === null) return null;
      return { url, certificate: credentials.certificate() };
    },
    families: () => [
      {
        name: "azimuth_api_refused_total",
        help: "Requests to the HTTP API that were refused before their route, by reason.",
        type: "counter",
        samples: [...refused].map(([reason, value]) => ({ labels: { reason }, value })),
      },
    ],
  };
}
