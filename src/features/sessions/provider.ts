// SPDX-License-Identifier: Apache-2.0
/**
 * Signs a user in at an OpenID Connect provider, by the authorization code flow with PKCE, state
 * and nonce. This file is loaded at the first sign-in.
 *
 * Each step fetches the provider's metadata again, and each sign-in fetches its keys. Sign-ins are
 * rare, so a cache would save little. Without one, a rotated key is accepted at once, a withdrawn
 * key is refused at once, and a provider that is down is reported before the browser is sent to it.
 *
 * OpenID Connect Core §3.1, Discovery §4; RFC 7636.
 */
import { hash } from "node:crypto";
import * as client from "openid-client";
import { readBody, sendRequest } from "../../base/system/http-client.ts";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import type { OidcConfig } from "../../state/config/node/api.ts";
import { hasAllNames, hasGroups, readPerson } from "./claims.ts";
import type { Person } from "./person.ts";
import { createUnreachableFailure, explainFailure, SignInFailure } from "./provider-failure.ts";

/** One sign-in, from the redirect to the provider until the browser returns. */
export interface Flow {
  readonly config: OidcConfig;
  readonly clientSecret: string;
  readonly redirectUri: string;
  /**
   * Random, and known only to the browser that signs in. The state, the nonce and PKCE's code
   * verifier are derived from it, so the server stores nothing during a sign-in.
   */
  readonly seed: string;
}

/** For each request to the provider. */
const TIMEOUT_SECS = 10;
const NO_ANSWER = `no answer within ${TIMEOUT_SECS} seconds`;
/** Octets. A set of keys, or a token with hundreds of groups, has some tens of thousands. */
const REPLY_SIZE_MAX = 256 * 1024;

/** Returns the TLS context that trusts a `ca` file, or a string if the file cannot be used. */
const findAuthorities = createTlsContextCache();

/** Returns the provider's URL to which the browser is sent. Rejects with a `SignInFailure`. */
export function beginFlow(flow: Flow): Promise<string> {
  return withMetadata(flow, async (metadata) => {
    const { state, nonce, verifier } = deriveValues(flow);
    const provider = configureClient(flow, metadata, listMethods(flow.config, metadata)[0]);
    return client.buildAuthorizationUrl(provider, {
      redirect_uri: flow.redirectUri,
      scope: [...new Set(["openid", ...flow.config.scopes])].join(" "),
      code_challenge: await client.calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
      state,
      nonce,
    }).href;
  });
}

/**
 * Completes a sign-in with the `query` of the provider's redirect. Rejects with a `SignInFailure`.
 */
export async function finishFlow(flow: Flow, query: URLSearchParams): Promise<Person> {
  if (query.get("state") !== deriveValues(flow).state) {
    throw new SignInFailure(
      400,
      "The provider's reply does not belong to the last sign-in that began in this browser. Try again in a single tab.",
    );
  }

  return withMetadata(flow, async (metadata) => {
    const { config } = flow;
    const { provider, tokens } = await redeemCode(flow, metadata, query);
    // With a nonce the library insists on an ID token.
    const token = tokens.claims()!;

    const tokenHasGroups = hasGroups(config, token);
    const hasGaps = !tokenHasGroups || !hasAllNames(token);
    if (!hasGaps || metadata.userinfo_endpoint === undefined) return readPerson(config, token);

    // A provider may keep the claims of scopes out of the ID token (Core §5.4). If the token has
    // the groups, the sign-in succeeds even if this request fails.
    const userInfo = await client
      .fetchUserInfo(provider, tokens.access_token, token.sub)
      .catch((error) => (tokenHasGroups ? {} : Promise.reject(error)));
    return readPerson(config, token, userInfo);
  });
}

/** The ways to send the client secret: in the Authorization header, or in the form. */
const METHODS = ["client_secret_basic", "client_secret_post"] as const;
type Method = (typeof METHODS)[number];

/** The method that the provider took after it had refused the other one. */
const acceptedMethods = new WeakMap<OidcConfig, Method>();

function listMethods(config: OidcConfig, metadata: client.ServerMetadata): [Method, Method?] {
  const offered = metadata.token_endpoint_auth_methods_supported ?? METHODS;
  const [first = "client_secret_post", second] = METHODS.filter((name) => offered.includes(name));
  if (second === undefined) return [first];
  return acceptedMethods.get(config) === second ? [second, first] : [first, second];
}

/**
 * Exchanges the authorization code for the tokens. The provider's metadata lists the methods of all
 * its clients, but this client may be registered for only one method. So the other method is tried
 * after a refusal. Both send the secret to the same endpoint, and neither puts it into the URL.
 */
async function redeemCode(flow: Flow, metadata: client.ServerMetadata, query: URLSearchParams) {
  const { state, nonce, verifier } = deriveValues(flow);
  const redeem = async (method: Method) => {
    const provider = configureClient(flow, metadata, method);
    const tokens = await client.authorizationCodeGrant(
      provider,
      new URL(`${flow.redirectUri}?${query}`),
      { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier },
    );
    return { provider, tokens };
  };

  const [first, second] = listMethods(flow.config, metadata);
  try {
    return await redeem(first);
  } catch (error) {
    if (second === undefined || !isClientRefused(error)) throw error;
  }

  // Some providers use the code up with the refusal. The next sign-in then starts with the right method.
  acceptedMethods.set(flow.config, second);
  return redeem(second).catch((error) => {
    if (isClientRefused(error)) acceptedMethods.delete(flow.config);
    throw error;
  });
}

/**
 * Whether the provider has refused the client's id or secret (RFC 6749 §5.2). Some providers send
 * status 401 with another error code.
 */
function isClientRefused(error: unknown): boolean {
  if (!(error instanceof client.ResponseBodyError)) return false;
  return ["invalid_client", "unauthorized_client"].includes(error.error) || error.status === 401;
}

function deriveValues({ seed }: Flow) {
  const derive = (purpose: string): string => hash("sha256", `${purpose} ${seed}`, "base64url");
  return { state: derive("state"), nonce: derive("nonce"), verifier: derive("verifier") };
}

/**
 * Fetches the provider's metadata, and runs `work` with it. Any error becomes a `SignInFailure`.
 */
async function withMetadata<T>(
  flow: Flow,
  work: (metadata: client.ServerMetadata) => Promise<T>,
): Promise<T> {
  try {
    return await work(await discover(flow.config));
  } catch (error) {
    const { status, message } = explainFailure(error, flow.config);
    // The text may quote the provider, which may quote the request.
    throw new SignInFailure(status, message.replaceAll(flow.clientSecret, "(secret)"));
  }
}

/** Configures the library's client. It opens no connection. */
function configureClient(
  { config, clientSecret }: Flow,
  metadata: client.ServerMetadata,
  method: Method,
): client.Configuration {
  const authenticate =
    method === "client_secret_basic"
      ? sendAsBasic(clientSecret)
      : client.ClientSecretPost(clientSecret);

  const provider = new client.Configuration(metadata, config.clientId, undefined, authenticate);
  provider[client.customFetch] = createFetch(config);
  provider.timeout = TIMEOUT_SECS;
  if (isPlainHttp(config)) client.allowInsecureRequests(provider);
  // By default the library relies on TLS alone, and does not verify the ID token's signature.
  client.enableNonRepudiationChecks(provider);
  return provider;
}

/**
 * The requests for metadata that are under way. Sign-ins share one, because anybody can begin a
 * sign-in, and lookups would pile up while DNS is down.
 */
const discoveries = new WeakMap<OidcConfig, Promise<client.ServerMetadata>>();

function discover(config: OidcConfig): Promise<client.ServerMetadata> {
  const running = discoveries.get(config);
  if (running !== undefined) return running;

  const metadata = client
    .discovery(new URL(config.issuer), config.clientId, undefined, undefined, {
      [client.customFetch]: createFetch(config),
      timeout: TIMEOUT_SECS,
      execute: isPlainHttp(config) ? [client.allowInsecureRequests] : [],
    })
    .then((found) => found.serverMetadata())
    .finally(() => discoveries.delete(config));
  discoveries.set(config, metadata);
  return metadata;
}

/** The configuration allows plain HTTP only on loopback. */
const isPlainHttp = ({ issuer }: OidcConfig): boolean => new URL(issuer).protocol === "http:";

/**
 * Sends the client's id and secret by HTTP Basic authentication (RFC 6749 §2.3.1). The library's
 * own function also escapes `-`, `_` and `.`, which fails with providers that decode nothing.
 */
function sendAsBasic(secret: string): client.ClientAuth {
  return (_server, { client_id: id }, _body, headers) => {
    const pair = `${encodeURIComponent(id)}:${encodeURIComponent(secret)}`;
    headers.set("authorization", `Basic ${btoa(pair)}`);
  };
}

/** Unlike the built-in `fetch`, it trusts `ca` or the authorities of the system, and limits the reply. */
function createFetch({ ca }: OidcConfig): client.CustomFetch {
  return async (address, { method, headers, body, signal }) => {
    const url = new URL(address);
    const secureContext = url.protocol === "https:" ? findAuthorities(ca) : undefined;
    if (typeof secureContext === "string") {
      throw createUnreachableFailure(
        url,
        "node.apiAccess.oidc.ca cannot be used; `azimuth check` says why",
      );
    }

    try {
      const form = body instanceof URLSearchParams ? body.toString() : undefined;
      // The signal does not close the connection to a silent proxy.
      const idle = { ms: TIMEOUT_SECS * 1000, message: NO_ANSWER };
      const reply = await sendRequest({
        url,
        method,
        headers,
        body: form,
        signal,
        secureContext,
        idle,
        mayUseProxy: true,
      });
      const content = await readBody(reply, REPLY_SIZE_MAX);
      const status = reply.statusCode ?? 0;
      if (status >= 500) throw new Error(`it answered with status ${status}`);

      const type = { "content-type": reply.headers["content-type"] ?? "" };
      return new Response(content.length === 0 ? null : content, { status, headers: type });
    } catch (error) {
      throw createUnreachableFailure(url, signal?.aborted ? NO_ANSWER : error);
    }
  };
}
