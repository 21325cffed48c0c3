// SPDX-License-Identifier: Apache-2.0
/** Explains why a request that may use the operator's proxy has not reached its server. */
import { readProxyState } from "../../base/system/http-client.ts";

const NETWORK_REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "the connection was refused",
  ENOTFOUND: "its name does not resolve",
  EAI_AGAIN: "its name cannot be resolved at the moment",
  // Node's own texts quote the URL of the proxy, which may have a password.
  ERR_PROXY_INVALID_CONFIG: "HTTPS_PROXY is not a valid URL",
  ERR_PROXY_TUNNEL: "the proxy did not connect to it",
};

const PROXY_ADVICE = {
  none: "",
  ignored: ". HTTPS_PROXY is used only with NODE_USE_ENV_PROXY=1",
  used: ". Check HTTPS_PROXY and NO_PROXY of this server",
} as const;

/** The text has no last full stop. `otherReason` stands in for an error without words of its own. */
export function explainUnreachable(url: URL, error: unknown, otherReason: string): string {
  const reason = NETWORK_REASONS[(error as NodeJS.ErrnoException).code ?? ""] ?? otherReason;
  return url.protocol === "https:" ? reason + PROXY_ADVICE[readProxyState()] : reason;
}
