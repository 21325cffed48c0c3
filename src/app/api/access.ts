// SPDX-License-Identifier: Apache-2.0
/**
 * Identifies the sender of a request, and determines its role.
 *
 * Invariants
 *   A1  A role requires a token, a certificate or a session. The exceptions are the routes that lead
 *       to a sign-in, and those that `withoutToken` opens.
 *   A2  A token or certificate never has more than its role and its rights. On a loopback address,
 *       the operator may give a role to clients without one. The same role goes to a client
 *       whose password is not a token, since a proxy may forward its own. If tokens exist, a wrong
 *       one in `Bearer` is refused, and so is a wrong one in `X-API-Key` on the routes whose
 *       clients send it there.
 *   A3  No refusal, log line or metric contains a token or a part of one.
 *
 * RFC 6750 §2.1, §3; RFC 9110 §11.
 */

import type { TLSSocket } from "node:tls";
import { ANONYMOUS } from "../../runtime/http/route.ts";
import type { Role } from "../../state/documents/roles.ts";
import type { Rights } from "../../steering/resource/types.ts";
import type { GuardedRequest } from "./guard.ts";

export interface Caller {
  /** `token deploy`, `certificate ops.example.org`, `user alice@example.org`; "" for everybody on this machine. */
  readonly name: string;
  readonly role: Role;
  /** If absent, the caller may do all that its role allows. */
  readonly rights?: Rights;
  /** Set for a session or a token in the store, which may end while a stream is open. */
  readonly stored?: { isValid(): boolean };
  /** Id of the session of a signed-in user. */
  readonly session?: string;
  /** SHA-256 of its token, in hexadecimal. Unlike the name, it never passes to a later token. */
  readonly tokenHash?: string;
}

/**
 * Finds the caller that a token, certificate or session belongs to. Each method returns null if
 * there is none.
 */
export interface Credentials {
  ofToken(token: string): Caller | null;
  /** `names`: common name and DNS names of a certificate that the authority in force has signed. */
  ofCertificate(names: readonly string[]): Caller | null;
  ofSession?(request: GuardedRequest): Caller | null;
}

/**
 * Why a client has no role. `isGuess` is true if its token was wrong, as in an attempt to guess
 * one.
 */
export interface UnidentifiedCaller {
  readonly detail: string;
  readonly isGuess: boolean;
}

/** The credentials that a request presents. */
export interface Proof {
  /** The header Authorization. */
  readonly authorization: string | undefined;
  /** The header X-API-Key, which clients of PowerDNS send. */
  readonly apiKey?: string | undefined;
  /**
   * True if the route is for PowerDNS clients. On other routes the header may be that of a proxy.
   */
  readonly expectsApiKey?: boolean;
  /** The connection, if it is encrypted. */
  readonly tls: TLSSocket | null;
  /** The user of a valid session. */
  readonly signedIn?: Caller | null | undefined;
}

/** A caller without credentials, on a route that is open to all. */
export const ANONYMOUS_CALLER: Caller = { name: ANONYMOUS, role: "read" };
/** A user who may open the control socket may also send signals to the server. */
export const SOCKET_OWNER: Caller = { name: "", role: "admin" };

/** The options of access, apart from the roles. */
export interface AccessRules {
  /** The role of requests without credentials to a loopback address; null if they are refused. */
  readonly loopbackRole: Role | null;
  /**
   * Whether any token exists. Revoked and expired ones count, so that their clients are refused.
   */
  readonly hasTokens: boolean;
  /** Scheme, host and port under which a proxy offers the API; "" for none. */
  readonly publicOrigin: string;
  /** Where a browser begins to sign in by OpenID Connect; absent if that is off. */
  readonly signInUrl?: string | undefined;
}

export const DEFAULT_RULES: AccessRules = {
  loopbackRole: null,
  hasTokens: false,
  publicOrigin: "",
};

/**
 * Returns the caller, or why it has no role. `local` has the rules of a loopback address, and is
 * null for any other address. A valid token wins, then a session, then a certificate, then the role
 * for loopback. A wrong token is refused. But on loopback, one that may be a proxy's password does
 * not stand in the way of a session or of the role for loopback. Without a session, no wrong token
 * does while the server has no tokens.
 */
export function identifyCaller(
  proof: Proof,
  credentials: Credentials,
  local: Pick<AccessRules, "loopbackRole" | "hasTokens"> | null,
): Caller | UnidentifiedCaller {
  // A result with `role` is a caller. One without it is a refusal.
  const authenticated = authenticate(proof, credentials);
  const hasApiKey = proof.expectsApiKey === true && proof.apiKey !== undefined;

  // A token takes precedence over a session, but the password of a local proxy does not.
  const hasToken = (proof.authorization ?? proof.apiKey) !== undefined;
  const isTokenMeant = "role" in authenticated || local === null || isBearer(proof) || hasApiKey;
  if (proof.signedIn && !(hasToken && isTokenMeant)) return proof.signedIn;

  if ("role" in authenticated || local === null || local.loopbackRole === null)
    return authenticated;
  // A wrong token that is clearly meant for this server gets no loopback role (A2).
  if (local.hasTokens && (isBearer(proof) || hasApiKey)) return authenticated;
  return { name: "", role: local.loopbackRole };
}

export const isBearer = ({ authorization = "" }: Proof): boolean =>
  /^Bearer\b/i.test(authorization);

/**
 * Returns the token of a request, or undefined if it has none. A proxy may add either header for
 * its own use, so X-API-Key counts unless Authorization has a `Bearer` token or a password that is
 * a token.
 */
export function findRequestToken(proof: Proof, credentials: Credentials): string | undefined {
  const token = parseAuthorizationToken(proof.authorization ?? "");
  if (proof.apiKey === undefined || isBearer(proof)) return token;
  return token !== undefined && credentials.ofToken(token) !== null ? token : proof.apiKey;
}

/**
 * Checks the token if there is a header for one, and otherwise the client certificate. It ignores
 * sessions.
 */
function authenticate(proof: Proof, credentials: Credentials): Caller | UnidentifiedCaller {
  const { authorization, apiKey, tls } = proof;
  if (authorization !== undefined || apiKey !== undefined) {
    const token = findRequestToken(proof, credentials);
    if (token === undefined) {
      return { detail: "The header Authorization must be `Bearer` and a token.", isGuess: false };
    }
    const caller = credentials.ofToken(token);
    return caller ?? { detail: "The token is not valid.", isGuess: true };
  }

  const certificate = tls?.getPeerX509Certificate();
  if (tls === null || certificate === undefined) {
    const detail =
      "This request needs a token or a client certificate. `azimuth token add` makes a token.";
    return { detail, isGuess: false };
  }
  if (!tls.authorized) {
    return {
      detail: `The client certificate is refused: ${explainCertificateRefusal(tls)}.`,
      isGuess: false,
    };
  }

  const names = listCertificateNames(certificate.subject, certificate.subjectAltName ?? "");
  const detail = `The client certificate of ${names.join(", ")} has no role on this server. Give it one in node.apiAccess.clients, or use a token.`;
  return credentials.ofCertificate(names) ?? { detail, isGuess: false };
}

/**
 * Returns the token in an Authorization header. A browser can only prompt for a name and a
 * password, so in `Basic` the password is the token (RFC 7617).
 */
export function parseAuthorizationToken(authorization: string): string | undefined {
  const basic = /^Basic +([\w+/]+=*)$/i.exec(authorization)?.[1];
  if (basic === undefined) return /^Bearer +([\w.~+/-]+=*)$/i.exec(authorization)?.[1];
  return /^[^:]*:(.+)$/.exec(Buffer.from(basic, "base64").toString("latin1"))?.[1];
}

/** Node returns an error code, although its types declare an Error. */
function explainCertificateRefusal({ authorizationError }: TLSSocket): string {
  const code = String(
    (authorizationError as Error & { code?: string })?.code ?? authorizationError,
  );
  return REASONS[code] ?? code.toLowerCase().replaceAll("_", " ");
}

const REASONS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "it has expired",
  CERT_NOT_YET_VALID: "it is not valid yet",
  DEPTH_ZERO_SELF_SIGNED_CERT: "its authority is unknown",
  INVALID_PURPOSE: "its extended key usage lacks clientAuth",
  SELF_SIGNED_CERT_IN_CHAIN: "its authority is unknown",
  UNABLE_TO_GET_ISSUER_CERT: "its authority is unknown",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "its authority is unknown",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "its authority is unknown",
};

/**
 * Lists the common name and DNS names of a certificate. Node quotes a name that contains a
 * separator of these lists, so such a name never matches.
 */
function listCertificateNames(subject: string, alternatives: string): readonly string[] {
  const common = subject.split("\n").filter((part) => part.startsWith("CN="));
  const others = alternatives.split(", ").filter((part) => part.startsWith("DNS:"));
  const names = [...common.map((part) => part.slice(3)), ...others.map((part) => part.slice(4))];
  return [...new Set(names)];
}
