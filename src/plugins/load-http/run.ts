// SPDX-License-Identifier: Apache-2.0
/**
 * Fetches the page with the load over HTTP/1.1, with or without TLS. Redirects are not followed: a
 * token must not be sent to another server.
 */
import type { IncomingMessage } from "node:http";
import type { LoadQuery, ProbeTarget } from "../../health/types.ts";
import { type ReusableProtocol, startPooledProbes } from "../connection-pool.ts";
import type { ProbeRunner, ProbeTools, Settle } from "../probe.ts";
import { beginHttp, type HttpLine, requestHttp } from "../probe-http/run.ts";
import { headerAgeMs, readFigures } from "./read.ts";

/** Octets of a page: a large Envoy has some megabytes without a filter. */
export const PAGE_SIZE_MAX = 4 * 1024 * 1024;

const ACCEPT = {
  agent: "application/json",
  json: "application/json",
  prometheus: "text/plain",
  push: "",
};

export function startLoadRequests(tools: ProbeTools): ProbeRunner {
  const protocol: ReusableProtocol<HttpLine> = {
    alpn: "http/1.1",
    begin: beginHttp,
    ask: (target, line, settle, closed) => ask(tools, target, line, settle, closed),
  };
  return startPooledProbes(protocol, tools);
}

function ask(
  tools: ProbeTools,
  target: ProbeTarget,
  line: HttpLine,
  settle: Settle,
  closed: (error: Error) => void,
): void {
  const query = target.load!;
  const token = query.tokenFile === "" ? "" : tools.tokenOf(query.tokenFile);
  if (typeof token !== "string") {
    settle.abstained(token.message);
    return;
  }
  const headers = {
    accept: ACCEPT[query.format],
    "accept-encoding": "identity",
    ...(token === "" ? {} : { authorization: `Bearer ${token}` }),
  };
  requestHttp(target, line, headers, settle, closed, (response) => take(query, response, settle));
}

function take(query: LoadQuery, response: IncomingMessage, settle: Settle): void {
  const { statusCode: status = 0, headers } = response;
  if (status !== 200) {
    settle.failed(`status ${status}`);
    return;
  }
  if (!/^(identity)?$/i.test(headers["content-encoding"] ?? "")) {
    settle.failed("the server compressed the page without being asked to");
    return;
  }
  const chunks: Buffer[] = [];
  let size = 0;
  response.on("data", (chunk: Buffer) => {
    size += chunk.length;
    if (size <= PAGE_SIZE_MAX) chunks.push(chunk);
    else settle.failed(`the page has more than ${PAGE_SIZE_MAX} bytes`);
  });
  response.on("end", () => {
    const nowMs = Date.now();
    const page = Buffer.concat(chunks).toString("utf8");
    const figures = readFigures(query, page, nowMs, headerAgeMs(headers, nowMs));
    if (typeof figures === "string") {
      settle.failed(figures);
      return;
    }
    settle.reported(figures);
    settle.passed(`status ${status}`);
  });
  response.on("error", settle.broken);
}
