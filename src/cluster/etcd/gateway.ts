// SPDX-License-Identifier: Apache-2.0
/**
 * Sends requests to the JSON gateway of etcd: it logs in, fails over between endpoints, and turns
 * refusals into errors. The invariants E1 to E6 are in client.ts.
 */

import type { IncomingMessage } from "node:http";
import { reasonOf } from "../../base/common/reason.ts";
import { createConnectionPool, readBody, sendRequest } from "../../base/system/http-client.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";

/** As in `node.cluster.etcd`. */
export interface EtcdSettings {
  readonly endpoints: readonly string[];
  /** PEM files; "" for none. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
  readonly user: string;
  readonly passwordFile: string;
}

/** Timeout of a request to one endpoint. */
const REQUEST_MS = 4000;
/** A slower response is too imprecise as a source of time. */
const PROMPT_MS = 1000;

/**
 * gRPC codes after which a request may still have been carried out: cancelled, deadline exceeded,
 * unavailable.
 */
const UNDECIDED: ReadonlySet<number> = new Set([1, 4, 14]);
/** The gRPC code for a rejected token. */
const UNAUTHENTICATED = 16;
const PASSWORD_SIZE_MAX = 4096;

/** A refusal by etcd. */
export class EtcdError extends Error {
  readonly code: number;
  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** A response of the JSON gateway. Numbers are strings, and fields that are 0 or "" are omitted. */
export interface JsonResponse extends JsonError {
  readonly header?: { readonly revision?: string };
  readonly kvs?: readonly JsonKey[];
  /** True if the range has more keys than were returned. */
  readonly more?: boolean;
  readonly succeeded?: boolean;
  /** The id of a granted lease. */
  readonly ID?: string;
  readonly token?: string;
  /** The content of a streamed response: that of a watch, or of the renewal of a lease. */
  readonly result?: JsonResponse & { readonly TTL?: string } & WatchResponse;
  readonly error?: string | JsonError;
}

/**
 * An error, at the top level of a response or in the field `error` of a stream. In a stream,
 * versions before 3.6 use `grpc_code`.
 */
interface JsonError {
  readonly message?: string;
  readonly code?: number;
  readonly grpc_code?: number;
}

export interface WatchResponse {
  readonly events?: readonly { readonly type?: "DELETE"; readonly kv: JsonKey }[];
  readonly canceled?: boolean;
  readonly compact_revision?: string;
  readonly cancel_reason?: string;
}

export interface JsonKey {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision?: string;
}

export function createCaller(settings: EtcdSettings) {
  const { endpoints } = settings;
  const post = createPoster(settings);
  /** The index of the endpoint to try first. */
  let current = 0;
  /** Aborted at a failover, which ends the watches on the old endpoint (E4). */
  let endpointAbort = new AbortController();
  /** Add this to the monotonic clock to get the time at etcd. */
  let timeOffsetMs: number | null = null;

  const ask: Ask = async (endpoint, path, body, token) => {
    const sentAt = performance.now();
    const response = await post(endpoint, path, body, token, AbortSignal.timeout(REQUEST_MS));
    const offsetMs = Date.parse(response.headers.date ?? "") - sentAt;
    if (performance.now() - sentAt < PROMPT_MS && !Number.isNaN(offsetMs)) timeOffsetMs = offsetMs;
    return parseResponse(String(await readBody(response)), response.statusCode);
  };
  const login = createLogin(settings, ask);

  /**
   * Tries each endpoint once, even if an earlier one may have carried out the request (E2). A
   * definite refusal by etcd is thrown at once.
   */
  const call = async (path: string, body: object): Promise<JsonResponse> => {
    const reasons: string[] = [];
    for (let index = current; ; index = (index + 1) % endpoints.length) {
      try {
        return await login.ask(endpoints[index]!, path, body);
      } catch (error) {
        if (error instanceof EtcdError && !UNDECIDED.has(error.code)) {
          throw new EtcdError(error.code, describeRefusal(error, settings));
        }

        reasons.push(`${endpoints[index]} (${describeConnectionError(error)})`);
        // If several requests fail at the same endpoint, only the first one triggers the failover.
        if (index === current) {
          current = (index + 1) % endpoints.length;
          login.forget();
          endpointAbort.abort();
          endpointAbort = new AbortController();
        }

        if (reasons.length < endpoints.length) continue;
        throw new Error(`etcd does not answer: ${reasons.join(", ")}`);
      }
    }
  };

  return {
    call,
    /**
     * Opens a streaming response. It needs no failover, because earlier calls have already found a
     * working endpoint.
     */
    async open(path: string, body: object, signal: AbortSignal): Promise<IncomingMessage> {
      const endpoint = endpoints[current]!;
      const ended = AbortSignal.any([signal, endpointAbort.signal]);
      return post(endpoint, path, body, await login.token(endpoint), ended);
    },
    time: () => (timeOffsetMs === null ? null : performance.now() + timeOffsetMs),
    close: post.close,
  };
}

/** Sends one request to one endpoint. `token` is "" for none. */
type Ask = (endpoint: string, path: string, body: object, token: string) => Promise<JsonResponse>;

/** Sends requests as `user`, with one token for as long as etcd accepts it. */
function createLogin({ user, passwordFile }: EtcdSettings, ask: Ask) {
  let cachedToken = "";
  const obtainToken = async (endpoint: string): Promise<string> => {
    if (user === "" || cachedToken !== "") return cachedToken;

    const body = { name: user, password: readPassword(passwordFile) };
    try {
      cachedToken = (await ask(endpoint, "auth/authenticate", body, "")).token ?? "";
    } catch (error) {
      if (!/authentication is not enabled/.test((error as Error).message)) throw error;
    }
    return cachedToken;
  };

  return {
    token: obtainToken,
    /** Drops the token after a request that got no response (E6). */
    forget(): void {
      cachedToken = "";
    },
    async ask(endpoint: string, path: string, body: object): Promise<JsonResponse> {
      const usedToken = await obtainToken(endpoint);
      try {
        return await ask(endpoint, path, body, usedToken);
      } catch (error) {
        if (!isTokenError(error)) throw error;

        // Log in again and repeat once. A new token that a parallel request has fetched is kept.
        if (cachedToken === usedToken) cachedToken = "";
        return ask(endpoint, path, body, await obtainToken(endpoint));
      }
    },
  };
}

/** True if etcd has rejected the token. Each change of users or roles invalidates a JWT. */
function isTokenError(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return (
    error.code === UNAUTHENTICATED || /revision .* is old|invalid auth token/.test(error.message)
  );
}

/**
 * Returns a function that sends one POST request and resolves as soon as the response headers
 * arrive.
 */
function createPoster({ ca, certificate, key }: EtcdSettings) {
  const authorities = createTlsContextCache();
  const pool = createConnectionPool();

  const post = (
    endpoint: string,
    path: string,
    body: object,
    token: string,
    signal: AbortSignal,
  ): Promise<IncomingMessage> => {
    const url = new URL(`/v3/${path}`, endpoint);
    const isSecure = url.protocol === "https:";
    const secureContext = isSecure ? authorities(ca, certificate, key) : undefined;
    // A string explains why the PEM files are unusable.
    if (typeof secureContext === "string") return Promise.reject(new Error(secureContext));

    const headers = { "content-type": "application/json", ...(token && { authorization: token }) };
    const text = JSON.stringify(body);
    return sendRequest({ url, method: "POST", headers, body: text, signal, pool, secureContext });
  };

  return Object.assign(post, { close: pool.close });
}

function readPassword(file: string): string {
  const text = readTextFile(file, PASSWORD_SIZE_MAX);
  if (typeof text !== "string") throw new Error(`passwordFile ${file}: ${text.reason}`);
  return text.replace(/\r?\n$/, "");
}

/**
 * Parses a response, which is a success only with status 200 and no error (E5). Throws an
 * `EtcdError` if etcd refuses the request, and a plain Error if the response does not come from
 * etcd v3.
 */
export function parseResponse(text: string, status = 0): JsonResponse {
  let answer: JsonResponse | null = null;
  try {
    // A request with several answers, such as that for a lease, has one on each line.
    answer = JSON.parse(text.split("\n", 1)[0]!);
  } catch {
    // Reported below.
  }

  const jsonError: JsonError = typeof answer?.error === "object" ? answer.error : (answer ?? {});
  const code = jsonError?.grpc_code ?? jsonError?.code;
  if (typeof code === "number") {
    throw new EtcdError(code, String(jsonError.message ?? "").replace(/^etcdserver: /, ""));
  }

  if (status === 200 && (answer?.header ?? answer?.result) !== undefined) return answer!;

  if (status === 400 && /CommonName/.test(text)) {
    throw new Error("etcd rejects a `certificate` with a common name (CN): use one without it");
  }
  const hint =
    status === 404 ? "; set `enable-grpc-gateway: true` in the configuration of etcd" : "";
  throw new Error(`status ${status}, and no answer of etcd v3${hint}`);
}

function describeRefusal({ message }: EtcdError, { user, passwordFile }: EtcdSettings): string {
  if (/authentication failed/.test(message)) {
    return `etcd refuses user ${user} with the password in ${passwordFile}`;
  }
  if (/user name is empty/.test(message)) return "etcd requires `user` and `passwordFile`";
  if (/permission denied/.test(message)) {
    return `etcd does not allow user ${user} to read and write keys with this prefix`;
  }
  return `etcd refuses the request: ${message}`;
}

function describeConnectionError(error: unknown): string {
  const { name, code = "" } = error as NodeJS.ErrnoException;
  if (name === "TimeoutError" || name === "AbortError") return "no response";
  if (code === "ECONNREFUSED") return "connection refused";
  if (/^(UNABLE_TO|SELF_SIGNED|DEPTH_ZERO)/.test(code)) {
    return "its certificate is not signed by an authority in `ca`";
  }
  if (/ALERT.*CERT/.test(code)) return "it requires another `certificate` with its `key`";
  return reasonOf(error);
}
