// SPDX-License-Identifier: Apache-2.0
/**
 * Explains why a sign-in has failed, and what to do. The errors of the openid-client library hold
 * tokens in their causes, so only these texts go to the browser and the log.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { explainUnreachable } from "../../runtime/net/unreachable.ts";
import type { OidcConfig } from "../../state/config/node/api.ts";

export class SignInFailure extends Error {
  /** HTTP status of the page that shows the failure. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export function createUnreachableFailure(url: URL, cause: unknown): SignInFailure {
  const reason = explainUnreachable(url, cause, reasonOf(cause));
  const text = `The provider at ${url.origin} is unreachable: ${reason}.`;
  return new SignInFailure(503, `${text} Tokens and open sessions still work.`);
}

/** The fields that the errors of the library and their causes may have. */
interface Detail {
  readonly cause?: Detail;
  readonly code?: unknown;
  /** RFC 6749 §4.1.2.1, §5.2. */
  readonly error?: string;
  readonly error_description?: string;
  readonly claim?: string;
  readonly attribute?: string;
  readonly body?: { readonly issuer?: string };
  readonly alg?: string;
  readonly signature?: unknown;
  /** HTTP status of an unexpected reply. */
  readonly status?: number;
}

const QUOTE_MAX = 300;
const DEPTH_MAX = 5;

const quote = (text: unknown): string => JSON.stringify(String(text).slice(0, QUOTE_MAX));

export function explainFailure(error: unknown, config: OidcConfig): SignInFailure {
  const chain: Detail[] = [];
  for (
    let link = error as Detail | undefined;
    link && chain.length < DEPTH_MAX;
    link = link.cause
  ) {
    chain.push(link);
  }

  const explained = chain.find((link) => link instanceof SignInFailure);
  if (explained instanceof SignInFailure) return explained;

  const known = chain.map((link) => explainDetail(link, config)).find((text) => text !== null);
  // The innermost error of the library is the most exact one. Those below it may quote a reply.
  const exact = chain.findLast((link) => link instanceof Error && link.code !== undefined);
  const general = `The provider's reply is not valid: ${reasonOf(exact ?? error)}.`;
  return new SignInFailure(502, known ?? general);
}

function explainDetail(detail: Detail, { clientId, issuer }: OidcConfig): string | null {
  const { error, error_description: description, claim } = detail;
  if (error === "invalid_client") {
    return "The provider refused the client. Check clientId and secretFile in node.apiAccess.oidc.";
  }
  if (typeof error === "string") {
    const reason = description === undefined ? error : `${error}: ${description}`;
    const advice = error === "invalid_scope" ? " Check node.apiAccess.oidc.scopes." : "";
    return `The provider refused the sign-in: ${quote(reason)}.${advice}`;
  }

  if (claim === "aud" || claim === "azp") {
    return `The ID token is for another audience than ${clientId}. Check the client at the provider.`;
  }
  if (claim === "exp" || claim === "nbf") {
    const state = claim === "exp" ? "has expired" : "is not valid yet";
    return `The ID token ${state}. Check the clocks of this server and the provider.`;
  }
  if (detail.attribute === "issuer") {
    return `The provider's issuer is ${quote(detail.body?.issuer)}, not ${quote(issuer)}. Correct node.apiAccess.oidc.issuer.`;
  }

  if (detail.code === "OAUTH_KEY_SELECTION_FAILED" || detail.signature !== undefined) {
    return "The ID token's signature matches none of the keys that the provider publishes.";
  }
  if (typeof detail.alg === "string") {
    return `The ID token is signed with ${quote(detail.alg)}. Let the provider sign with a key pair, such as RS256.`;
  }
  if (detail instanceof Response) {
    return `The provider answered with status ${detail.status}, which is not a valid reply in OpenID Connect. Check node.apiAccess.oidc.issuer.`;
  }
  return null;
}
