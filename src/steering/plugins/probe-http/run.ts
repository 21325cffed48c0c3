// SPDX-License-Identifier: Apache-2.0
/**
 * Runs an `http` or `https` probe: sends an HTTP/1.1 request and checks the status (RFC 9110 §15).
 * It also checks the body if a text or a JSON field is expected in it.
 */

import { remembered } from "../../../base/common/remembered.ts";
import type { ProbeTarget } from "../../health/types.ts";
import type { RequestHeaders } from "../connection-pool.ts";
import { type HttpLine, startHttpRequests } from "../http-line.ts";
import { type BodyReader, findHeaders, isCompressed, type ResponseHead } from "../http-parser.ts";
import type { ProbeRunner, ProbeTools, Settle } from "../probe.ts";
import { findJsonCheckFailure } from "./json.ts";
import { followRedirects } from "./redirect.ts";
import type { HttpSettings } from "./row.ts";

/** At most this many octets of a body are read, whether to check it or to reuse the connection. */
export const BODY_SIZE_MAX = 65_536;

const SUCCESSES = [[200, 299]] as const;
const REDIRECTS = [301, 302, 303, 307, 308];
/** A cache in front of a dead application must not answer for it (RFC 9111 §5.2.1.4). */
const HEADERS = { "cache-control": "no-cache" };
/** A compressed body could not be searched (RFC 9110 §12.5.3). */
const BODY_HEADERS = { ...HEADERS, "accept-encoding": "identity" };

/** A line formats its request again only if it gets another object. */
const addHeaders = remembered((own: RequestHeaders) => ({ ...HEADERS, ...own }));
const addBodyHeaders = remembered((own: RequestHeaders) => ({ ...BODY_HEADERS, ...own }));

export function startHttpProbes(tools: ProbeTools): ProbeRunner {
  const start = () => startHttpRequests(sendProbeRequest, tools);
  return followRedirects(start(), start());
}

function sendProbeRequest(
  target: ProbeTarget,
  line: HttpLine,
  settle: Settle,
  closed: (error: Error) => void,
  probeHeaders: RequestHeaders,
): void {
  const { expect, json }: HttpSettings = target.probe;
  const checksBody = expect !== "" || json !== undefined;
  const headers = (checksBody ? addBodyHeaders : addHeaders)(probeHeaders);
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
  const isDefault = probe.statuses.length === 0;
  const [location] = isDefault && REDIRECTS.includes(status) ? findHeaders(head, "location") : [];
  if (location !== undefined) {
    settle.redirected(`status ${status}`, location);
    return skipBody(line);
  }

  const accepted = isDefault ? SUCCESSES : probe.statuses;
  if (!accepted.some(([low, high]) => status >= low && status <= high)) {
    settle.failed(`status ${status}${statusHint(probe, status)}`);
    return null;
  }

  if (probe.expect !== "" || probe.json !== undefined) return judgeBody(probe, head, line, settle);

  settle.passed(`status ${status}`);
  return skipBody(line);
}

/**
 * Discards the body, so that the connection can be reused. A large body costs more than a new
 * connection.
 */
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
  let hasExpectedText = expect === "";

  return {
    data(chunk) {
      const isNeeded = !hasExpectedText || json !== undefined;
      if (isNeeded) body = Buffer.concat([body, chunk.subarray(0, BODY_SIZE_MAX - body.length)]);
      size += chunk.length;
      hasExpectedText ||= body.includes(expect);
      if (hasExpectedText && json === undefined) settle.passed(reason);
      if (size < BODY_SIZE_MAX) return;

      if (hasExpectedText)
        fail(`the body is too large for a JSON check: ${BODY_SIZE_MAX} bytes or more`);
      else fail(`the first ${BODY_SIZE_MAX} bytes do not contain the expected text`);
      line.close();
    },
    end() {
      const failure = hasExpectedText
        ? json && findJsonCheckFailure(json, body.toString("utf8"))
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
