// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the health checks of the LUA functions `ifportup`, `ifurlup` and `ifurlextup` to probes.
 */
import { parseAddress } from "../../../../steering/geo/prefix.ts";
import type { Member } from "../../../../steering/translate/form.ts";
import { Unconvertible } from "../clients.ts";

/** The last argument of these functions, with `interval` from pdns.conf if it has none. */
export type Options = Readonly<Record<string, string>>;

export type Checked = Pick<Member, "checks" | "checkAddress">;

function readTiming({ timeout, interval, minimumFailures }: Options) {
  const intervalMs = (Number.parseInt(interval ?? "", 10) || 5) * 1000;
  const timeoutMs = (Number.parseInt(timeout ?? "", 10) || 2) * 1000;
  const fall = Number.parseInt(minimumFailures ?? "", 10) || 1;
  // PowerDNS waits for all checks before it begins the next round.
  return { intervalMs: Math.max(intervalMs, timeoutMs), timeoutMs, retries: 0, rise: 1, fall };
}

export function convertPortCheck(port: number, options: Options): Checked {
  return {
    checks: [{ name: `port-${port}`, probe: { kind: "tcp", port, ...readTiming(options) } }],
  };
}

/** `isExternal`: the request goes to the host of the URL, not to the address in the answer. */
export function convertUrlCheck(text: string, options: Options, isExternal = false): Checked {
  const url = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.username !== "") {
    // The URL may have a password, so it is not quoted.
    throw new Unconvertible("a check has a password, or is neither http nor https");
  }

  const address = url.hostname.replace(/^\[|\]$/g, "");
  const isAddress = parseAddress(address) !== null;
  if (isExternal && !isAddress) {
    throw new Unconvertible(`ifurlextup checks ${url.hostname}, but a probe needs an address`);
  }

  const { stringmatch, httpcode, useragent } = options;
  const kind = url.protocol.slice(0, -1);
  const probe = {
    kind,
    port: url.port === "" ? undefined : Number(url.port),
    host: url.host,
    path: url.pathname + url.search,
    method: "GET",
    // Without `statuses` a probe follows redirects, as PowerDNS does.
    statuses: httpcode === undefined || httpcode === "200" ? undefined : [Number(httpcode)],
    expect: stringmatch,
    headers: useragent === undefined ? undefined : { "User-Agent": useragent },
    verify: kind === "https" ? false : undefined,
    ...readTiming(options),
  };
  return { checks: [{ name: url.hostname, probe }], ...(isExternal && { checkAddress: address }) };
}
