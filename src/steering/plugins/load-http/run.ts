// SPDX-License-Identifier: Apache-2.0
/**
 * Polls the load of an endpoint: fetches its load page over HTTP/1.1, with or without TLS, and
 * passes it to read.ts. Redirects are not followed, because a token must not be sent to another
 * server.
 */
import type { LoadQuery, ProbeTarget } from "../../health/types.ts";
import { type HttpLine, startHttpRequests } from "../http-line.ts";
import { type BodyReader, findHeaders, isCompressed, type ResponseHead } from "../http-parser.ts";
import type { ProbeRunner, ProbeTools, Settle } from "../probe.ts";
import { headerAgeMs, readFigures } from "./read.ts";

/** The limit in octets. The unfiltered metrics of a large Envoy have some megabytes. */
export const PAGE_SIZE_MAX = 4 * 1024 * 1024;

const ACCEPT = {
  agent: "application/json",
  json: "application/json",
  prometheus: "text/plain",
  push: "",
};

export function startLoadRequests(tools: ProbeTools): ProbeRunner {
  return startHttpRequests(
    (target, line, settle, closed) => sendLoadRequest(tools, target, line, settle, closed),
    tools,
  );
}

function sendLoadRequest(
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
  const onResponse = (head: ResponseHead) => createPageReader(query, head, settle);
  line.send({ target, headers, settle, closed, onResponse });
}

function createPageReader(query: LoadQuery, head: ResponseHead, settle: Settle): BodyReader | null {
  if (head.status !== 200) {
    settle.failed(`status ${head.status}`);
    return null;
  }
  if (isCompressed(head)) {
    settle.failed("the server compressed the page without being asked to");
    return null;
  }

  const dates = {
    date: findHeaders(head, "date").join(", "),
    "last-modified": findHeaders(head, "last-modified")[0],
  };
  const chunks: Buffer[] = [];
  let size = 0;

  return {
    data(chunk) {
      size += chunk.length;
      if (size <= PAGE_SIZE_MAX) chunks.push(chunk);
      else settle.failed(`the page has more than ${PAGE_SIZE_MAX} bytes`);
    },
    end() {
      const nowMs = Date.now();
      const page = Buffer.concat(chunks).toString("utf8");
      const figures = readFigures(query, page, nowMs, headerAgeMs(dates, nowMs));
      if (typeof figures === "string") {
        settle.failed(figures);
        return;
      }

      settle.reported(figures);
      settle.passed(`status ${head.status}`);
    },
  };
}
