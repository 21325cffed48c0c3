// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers endpoints (targets) by polling a URL that serves the format of Prometheus's
 * `http_sd_configs`.
 */
import type { IncomingMessage } from "node:http";
import type { Source, Target } from "../../steering/discovery/types.ts";
import type { UrlLookup } from "../../steering/resource/listings.ts";
import { exchange, loadSourceCredentials, readJson } from "./http.ts";
import { RefusalError, repeat } from "./repeat.ts";
import { parseTargetGroups } from "./target-groups.ts";

const REDIRECTS_MAX = 3;
const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 303, 307, 308]);

interface List {
  readonly targets: readonly Target[];
  /** `Last-Modified` is not used, because it misses a second change within the same second. */
  readonly etag: string | undefined;
}

export const watchUrl: Source<UrlLookup> = (lookup, sink, signal) => {
  let lastList: List | null = null;
  let isFailing = false;

  const step = async (): Promise<number> => {
    const list = await fetchList(lookup, lastList, signal);
    if (list !== lastList || isFailing) sink.replace(list.targets);
    [lastList, isFailing] = [list, false];
    return lookup.intervalMs;
  };

  const fail = (reason: string): void => {
    isFailing = true;
    sink.fail(reason);
  };
  void repeat(step, fail, signal);
};

/** Returns `lastList` itself if the server reports it as unchanged. */
async function fetchList(lookup: UrlLookup, lastList: List | null, signal: AbortSignal) {
  const { secureContext, token } = loadSourceCredentials(lookup);
  const headers = {
    "x-prometheus-refresh-interval-seconds": String(lookup.intervalMs / 1000),
    ...(token !== "" && { authorization: `${lookup.tokenScheme} ${token}` }),
    ...(lastList?.etag !== undefined && { "if-none-match": lastList.etag }),
  };

  let url = new URL(lookup.url);
  const read = async (response: IncomingMessage): Promise<List | URL> => {
    const { statusCode, headers } = response;
    if (statusCode === 304 && lastList?.etag !== undefined) return lastList;
    if (REDIRECTS.has(statusCode)) return resolveRedirect(url, headers.location);
    if (statusCode !== 200) {
      throw new RefusalError(
        `${url.host} ${describeStatus(statusCode, token)}`,
        headers["retry-after"],
      );
    }
    return {
      targets: parseTargetGroups(await readJson(response), lookup.labels),
      etag: headers.etag,
    };
  };

  for (let i = 0; i <= REDIRECTS_MAX; i += 1) {
    const request = { url, headers, secureContext, signal, timeoutMs: lookup.timeoutMs };
    const result = await exchange(request, read);
    if (!(result instanceof URL)) return result;
    url = result;
  }
  throw new Error(`${url.host} redirects more than ${REDIRECTS_MAX} times`);
}

/**
 * Allows only redirects to the same origin. Another server would get the token, and could be one
 * that only this machine can reach.
 */
function resolveRedirect(url: URL, location = ""): URL {
  const next = URL.parse(location, url.href);
  if (next?.origin === url.origin) return next;
  throw new Error(`${url.host} redirects to another host, port or scheme, which is not followed`);
}

function describeStatus(status: number | undefined, token: string): string {
  const text = `answered with status ${status}`;
  if (status !== 401 && status !== 403) return text;
  return `${text}: ${token === "" ? "it needs credentials, such as tokenFile" : "it does not accept the token"}`;
}
