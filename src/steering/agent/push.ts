// SPDX-License-Identifier: Apache-2.0
/** Sends the load to name servers that cannot reach this machine, for example because of NAT. */
import { readFileSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { requireText } from "../../base/common/text.ts";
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

/** Sends the report to all servers. Rejects with the reasons of those that did not accept it. */
export async function pushReport(options: PushOptions, report: Report): Promise<void> {
  const { urls, endpoint, load: name, tokenFile } = options;
  const load = report.load[name];
  if (load === undefined)
    throw new Error(`no report is sent, because the load ${name} is not measured: check pushLoad`);

  const capacity = report.capacity[name];
  const query = new URLSearchParams({
    endpoint,
    load: String(load),
    draining: String(report.draining),
    ...(capacity === undefined ? {} : { capacity: String(capacity) }),
  });

  const token = tokenFile === "" ? "" : requireText(tokenFile, readFileSync(tokenFile)).trim();
  const headers: Record<string, string> = token === "" ? {} : { authorization: `Bearer ${token}` };

  const { latencies, latencyProblem } = report;
  const resources = (options.resources ?? []).flatMap((name) => {
    const [load, capacity] = [report.load[name], report.capacity[name]];
    return load === undefined ? [] : [{ name, load, capacity }];
  });
  // Older name servers refuse a body with `resources`, so it is left out when empty.
  const details = { ...(latencies && { latencies }), ...(resources.length > 0 && { resources }) };

  const send = async (url: string, document: object): Promise<number> => {
    const body = Object.keys(document).length === 0 ? null : JSON.stringify(document);
    const reply = await fetch(`${url.replace(/\/$/, "")}/api/v1/load?${query}`, {
      method: "POST",
      headers: body === null ? headers : { ...headers, "content-type": "application/json" },
      body,
      signal: AbortSignal.timeout(REPLY_TIMEOUT_MS),
      // A redirect could leak the token to another host.
      redirect: "error",
    });
    return reply.status;
  };

  const failures = await Promise.all(
    urls.map(async (url) => {
      try {
        let status = await send(url, { ...details, ...(latencyProblem && { latencyProblem }) });
        // Name servers up to 0.5.0 refuse that field, and must still get the load.
        if (status === 400 && latencyProblem !== undefined) status = await send(url, details);
        return status === 200 ? "" : `${url}: status ${status}`;
      } catch (error) {
        return `${url}: ${reasonOf((error as Error).cause ?? error)}`;
      }
    }),
  );

  const reasons = failures.filter((failure) => failure !== "");
  if (reasons.length > 0) throw new Error(reasons.join("; "));
}
