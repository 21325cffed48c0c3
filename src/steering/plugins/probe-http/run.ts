// SPDX-License-Identifier: Apache-2.0
/**
 * Sends a request over HTTP/1.1, with or without TLS, and checks the status, and the body if a text
 * or a JSON field is expected in it. Redirects are not followed. RFC 9110 §15 status codes.
 */

import type { ProbeTarget } from "../../health/types.ts";
import type { RequestHeaders } from "../connection-pool.ts";
import { type BodyReader, type HttpLine, isCompressed, type ResponseHead } from "../http-line.ts";
import { startHttpRequests } from "../http-requests.ts";
import type { ProbeRunner, ProbeTools, Settle } from "../probe.ts";
import { jsonFailure } from "./json.ts";
import type { HttpSettings } from "./row.ts";

/** Octets of a body that are read: to find a text, and to use the connection again. */
export const BODY_SIZE_MAX = 65_536;

export function startHttpProbes(tools: ProbeTools): ProbeRunner {
  return startHttpRequests(ask, tools);
}

function ask(
  target: ProbeTarget,
  line: HttpLine,
  settle: Settle,
  closed: (error: Error) => void,
  own: RequestHeaders,
): void {
  const { expect, json }: HttpSettings = target.probe;
  // A text is not found in a compressed body (RFC 9110 §12.5.3).
  const isRead = expect !== "" || json !== undefined;
  const headers = isRead ? { "accept-encoding": "identity", ...own } : own;
  const onResponse = (head: ResponseHead) => judgeHead(target.probe, head, line, settle);
  line.send({ target, headers, settle, closed, onResponse });
}

function judgeHead(
  probe: HttpSettings,
  head: ResponseHead,
  line: HttpLine,
  settle: Settle,
): BodyReader | null {
  const { status } = head;
  if (!probe.statuses.some(([low, high]) => status >= low && status <= high)) {
    settle.failed(`status ${status}${statusHint(probe, status)}`);
    return null;
  }

  if (probe.expect !== "" || probe.json !== undefined) return judgeBody(probe, head, line, settle);

  settle.passed(`status ${status}`);
  return skipBody(line);
}

/** The connection can only be used again after the body. A new one is cheaper than a large body. */
function skipBody(line: HttpLine): BodyReader {
  let size = 0;
  return {
    data(chunk) {
      size += chunk.length;
      if (size >= BODY_SIZE_MAX) line.close();
    },
    end() {},
  };
}

function judgeBody(
  probe: HttpSettings,
  head: ResponseHead,
  line: HttpLine,
  settle: Settle,
): BodyReader {
  const { expect, json } = probe;
  const reason = `status ${head.status}`;
  const fail = (text: string) =>
    settle.failed(`${reason}, but ${text}${encodingHint(probe, head)}`);
  let body = Buffer.alloc(0);
  let size = 0;
  let found = expect === "";

  return {
    data(chunk) {
      const isNeeded = !found || json !== undefined;
      if (isNeeded) body = Buffer.concat([body, chunk.subarray(0, BODY_SIZE_MAX - body.length)]);
      size += chunk.length;
      found ||= body.includes(expect);
      if (found && json === undefined) settle.passed(reason);
      if (size < BODY_SIZE_MAX) return;

      if (found) fail(`the body is too large for a JSON check: ${BODY_SIZE_MAX} bytes or more`);
      else fail(`the first ${BODY_SIZE_MAX} bytes do not contain the expected text`);
      line.close();
    },
    end() {
      const failure = found
        ? json && jsonFailure(json, body.toString("utf8"))
        : "the body does not contain the expected text";
      if (failure) fail(failure);
      else settle.passed(reason);
    },
  };
}

function encodingHint({ headers = {} }: HttpSettings, head: ResponseHead): string {
  if (!isCompressed(head)) return "";
  const cause = "accept-encoding" in headers ? "as `headers` allow" : "without being asked to";
  return `: the server compressed the body ${cause}`;
}

function statusHint({ method, withholdsSecrets }: HttpSettings, status: number): string {
  if (method === "HEAD" && (status === 405 || status === 501)) {
    return ": the server may not support HEAD, try method: GET";
  }
  const isRefused = withholdsSecrets && (status === 401 || status === 403);
  return isRefused ? ": secrets are not sent to this endpoint, see trustedHosts" : "";
}
