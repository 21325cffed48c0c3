// SPDX-License-Identifier: Apache-2.0
/** Sends the load to name servers that cannot reach this machine, for example because of NAT. */

import { readFileSync } from "node:fs";
import { apiCall } from "../../base/common/api.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { requireText } from "../../base/common/text.ts";
import { createConnectionPool, sendRequest } from "../../base/system/http-client.ts";
import type { Report } from "./report.ts";

export interface PushOptions {
  /** APIs of the name servers. */
  readonly urls: readonly string[];
  /** `pool/endpoint` in their configuration. */
  readonly endpoint: string;
  /** Name of the load to send. */
  readonly load: string;
  /** Names of further loads, which are sent as resources. */
  readonly resources?: readonly string[];
  /** "" for none. Absolute. */
  readonly tokenFile: string;
}

const REPLY_TIMEOUT_MS = 5000;

/** Saves the name servers a TLS handshake for each report. */
const pool = createConnectionPool({ mayUseProxy: true });

/** Sends the report to all servers. Rejects with the reasons of those that did not accept it. */
export async function pushReport(options: PushOptions, report: Report): Promise<void> {
  const { urls, endpoint, load: name, tokenFile } = options;
  const load = report.load[name];
  if (load === undefined)
    throw new Error(`no report is sent, because the load ${name} is not measured: check pushLoad`);

  const query = { endpoint, load, draining: report.draining, capacity: report.capacity[name] };
  const { method, path } = apiCall("reportLoad", { query });

  const token = tokenFile === "" ? "" : requireText(tokenFile, readFileSync(tokenFile)).trim();

  const { latencies, latencyProblem } = report;
  const resources = (options.resources ?? []).flatMap((name) => {
    const [load, capacity] = [report.load[name], report.capacity[name]];
    return load === undefined ? [] : [{ name, load, capacity }];
  });
  const details = { latencies, latencyProblem, ...(resources.length > 0 && { resources }) };
  const body = Object.values(details).some(Boolean) ? JSON.stringify(details) : undefined;
  const headers = {
    "user-agent": "azimuth-agent",
    ...(token !== "" && { authorization: `Bearer ${token}` }),
    ...(body !== undefined && { "content-type": "application/json" }),
  };

  const failures = await Promise.all(
    urls.map(async (base) => {
      const signal = AbortSignal.timeout(REPLY_TIMEOUT_MS);
      try {
        const url = new URL(base.replace(/\/$/, "") + path);
        const response = await sendRequest({ url, method, headers, body, signal, pool });
        // The connection is reused only after the end of the body.
        response.resume();
        return response.statusCode === 200 ? "" : `${base}: status ${response.statusCode}`;
      } catch (error) {
        return `${base}: ${signal.aborted ? "no answer in time" : reasonOf(error)}`;
      }
    }),
  );

  const reasons = failures.filter((failure) => failure !== "");
  if (reasons.length > 0) throw new Error(reasons.join("; "));
}
