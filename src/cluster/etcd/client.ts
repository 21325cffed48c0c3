// SPDX-License-Identifier: Apache-2.0
/**
 * A client of etcd v3, as far as the cluster needs it: transactions, watches and leases.
 *
 * It uses the JSON gateway, which every etcd since 3.4 has on its client port: keys and values are
 * base64, and a watch is a response that does not end. So no gRPC library is needed.
 *
 * Invariants
 *   E1  Every request ends, after REQUEST_MS for each endpoint at most: a frozen etcd keeps its
 *       connections open.
 *   E2  A request is repeated at the next endpoint even if the first one may have carried it out.
 *       Callers make transactions that compare what they change.
 *   E3  No error contains a password.
 *   E4  A watch ends when its endpoint has not answered another request.
 *   E5  Only status 200 without an error is a success. The form of errors differs between versions.
 *   E6  A token is not used again after a request without an answer: an etcd that was restored from
 *       a snapshot lets requests with a newer token wait.
 */
import type { IncomingMessage } from "node:http";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { createAuthorities } from "../../runtime/net/authorities.ts";
import { createConnectionPool, readBody, sendRequest } from "../../runtime/net/http-client.ts";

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

export interface EtcdKey {
  readonly key: string;
  readonly value: Uint8Array;
  /** Revision of etcd that changed it last. */
  readonly modified: number;
}

export interface EtcdRange {
  readonly keys: readonly EtcdKey[];
  /** Revision of etcd at that time. */
  readonly revision: number;
}

export interface EtcdPut {
  readonly key: string;
  readonly value: Uint8Array;
  readonly lease?: string;
}

/** The key was modified last at this revision (0: it does not exist), or has this value. */
export type EtcdComparison =
  | { readonly key: string; readonly modified: number }
  | { readonly key: string; readonly value: Uint8Array };

export interface EtcdChange {
  /** Nothing changes unless all these hold. */
  readonly compare?: EtcdComparison;
  readonly alsoCompare?: readonly EtcdComparison[];
  readonly puts: readonly EtcdPut[];
  /** Removes all keys that begin so. */
  readonly removedPrefixes?: readonly string[];
  /** Removes the keys from the first one to before the second one. */
  readonly removedRanges?: readonly (readonly [from: string, to: string])[];
}

export interface EtcdEvent extends EtcdKey {
  readonly isRemoved: boolean;
}

export interface EtcdClient {
  get(key: string): Promise<EtcdRange>;
  /** All keys that begin so; without their values if only the names are wanted. */
  list(prefix: string, namesOnly?: boolean): Promise<EtcdRange>;
  /** The first keys from `from` to before `to`. */
  range(from: string, to: string, limit: number): Promise<readonly EtcdKey[]>;
  /** False if the comparison fails. */
  change(change: EtcdChange): Promise<boolean>;
  /** Gives the lease. */
  grant(seconds: number): Promise<string>;
  /** False if it has ended. */
  keepAlive(lease: string): Promise<boolean>;
  revoke(lease: string): Promise<void>;
  /** Reports changes of keys that begin so, from `revision` on. Rejects when that ends. */
  watch(
    prefix: string,
    revision: number,
    onEvents: (events: readonly EtcdEvent[]) => void,
    signal: AbortSignal,
  ): Promise<never>;
  /** The time at etcd by its latest prompt response, to the second. UNIX time in milliseconds. */
  time(): number | null;
  close(): void;
}

/** Milliseconds. */
const REQUEST_MS = 4000;
/** A slower response is too imprecise as a source of time. */
const PROMPT_MS = 1000;
/** Keys of one response. */
const LIST_MAX = 5000;
/** Codes of gRPC for requests that may have been carried out: cancelled, too late, unavailable. */
const UNDECIDED: ReadonlySet<number> = new Set([1, 4, 14]);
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

/** JSON of etcd: numbers are texts, and those that are 0 or "" are missing. */
interface Answer extends JsonError {
  readonly header?: { readonly revision?: string };
  readonly kvs?: readonly JsonKey[];
  readonly more?: boolean;
  readonly succeeded?: boolean;
  readonly ID?: string;
  readonly token?: string;
  readonly result?: Answer & { readonly TTL?: string } & WatchAnswer;
  readonly error?: string | JsonError;
}

/** At the top of a response, or in `error` of a stream, where versions before 3.6 have `grpc_code`. */
interface JsonError {
  readonly message?: string;
  readonly code?: number;
  readonly grpc_code?: number;
}

interface WatchAnswer {
  readonly events?: readonly { readonly type?: "DELETE"; readonly kv: JsonKey }[];
  readonly canceled?: boolean;
  readonly compact_revision?: string;
  readonly cancel_reason?: string;
}

interface JsonKey {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision?: string;
}

export function createEtcdClient(settings: EtcdSettings): EtcdClient {
  const { call, open, time, close } = createCaller(settings);
  const range = async (body: object): Promise<Answer> => call("kv/range", body);
  return {
    async get(key) {
      return rangeOf(await range({ key: base64(key) }));
    },
    async list(prefix, namesOnly = false) {
      const keys: EtcdKey[] = [];
      let from = base64(prefix);
      for (;;) {
        const to = { range_end: endOf(prefix), limit: LIST_MAX, keys_only: namesOnly };
        const answer = await range({ key: from, ...to });
        const found = rangeOf(answer);
        for (const key of found.keys) keys.push(key);
        if (!answer.more) return { keys, revision: found.revision };
        from = base64(`${found.keys.at(-1)!.key}\0`);
      }
    },
    async change(change) {
      return (await call("kv/txn", transactionOf(change))).succeeded === true;
    },
    async grant(seconds) {
      return (await call("lease/grant", { TTL: String(seconds) })).ID!;
    },
    async keepAlive(lease) {
      return Number((await call("lease/keepalive", { ID: lease })).result?.TTL ?? 0) > 0;
    },
    async revoke(lease) {
      await call("lease/revoke", { ID: lease });
    },
    async range(from, to, limit) {
      return rangeOf(await range({ key: base64(from), range_end: base64(to), limit })).keys;
    },
    async watch(prefix, revision, onEvents, signal) {
      const range = {
        key: base64(prefix),
        range_end: endOf(prefix),
        start_revision: `${revision}`,
      };
      try {
        const response = await open("watch", { create_request: range }, signal);
        for await (const line of linesOf(response)) {
          const { result = {} } = answerOf(line, response.statusCode);
          if (result.canceled) throw new Error(endReason(result));
          const { events = [] } = result;
          onEvents(events.map(({ type, kv }) => ({ ...keyOf(kv), isRemoved: type === "DELETE" })));
        }
      } catch (error) {
        const { name, code } = error as NodeJS.ErrnoException;
        if (name !== "AbortError" && code !== "ECONNRESET") throw error;
      }
      throw new Error("the connection to etcd has ended");
    },
    time,
    close,
  };
}

function transactionOf(change: EtcdChange): object {
  const { compare, alsoCompare = [], puts, removedPrefixes = [], removedRanges = [] } = change;
  const success = [
    ...puts.map(({ key, value, lease }) => ({
      request_put: { key: base64(key), value: base64(value), ...(lease && { lease }) },
    })),
    ...removedPrefixes.map((one) => ({
      request_delete_range: { key: base64(one), range_end: endOf(one) },
    })),
    ...removedRanges.map(([from, to]) => ({
      request_delete_range: { key: base64(from), range_end: base64(to) },
    })),
  ];
  const compared = [...(compare ? [compare] : []), ...alsoCompare].map((one) =>
    "value" in one
      ? { key: base64(one.key), target: "VALUE", value: base64(one.value) }
      : { key: base64(one.key), target: "MOD", mod_revision: String(one.modified) },
  );
  return { compare: compared, success };
}

/** Sends requests to the endpoint that answered last, or else to the next. */
function createCaller(settings: EtcdSettings) {
  const { endpoints } = settings;
  const post = createPoster(settings);
  let current = 0;
  /** Ends with the endpoint that its responses come from (E4). */
  let staying = new AbortController();
  /** From the monotonic clock to that of etcd. */
  let timeOffsetMs: number | null = null;

  const ask: Ask = async (endpoint, path, body, token) => {
    const sentAt = performance.now();
    const response = await post(endpoint, path, body, token, AbortSignal.timeout(REQUEST_MS));
    const offsetMs = Date.parse(response.headers.date ?? "") - sentAt;
    if (performance.now() - sentAt < PROMPT_MS && !Number.isNaN(offsetMs)) timeOffsetMs = offsetMs;
    return answerOf(String(await readBody(response)), response.statusCode);
  };
  const login = createLogin(settings, ask);
  /** E2. */
  const call = async (path: string, body: object): Promise<Answer> => {
    const reasons: string[] = [];
    for (let at = current; ; at = (at + 1) % endpoints.length) {
      try {
        return await login.ask(endpoints[at]!, path, body);
      } catch (error) {
        if (error instanceof EtcdError && !UNDECIDED.has(error.code)) {
          throw new EtcdError(error.code, refusalText(error, settings));
        }
        reasons.push(`${endpoints[at]} (${connectionText(error)})`);
        // Of several requests that fail at one endpoint, the first one leaves it.
        if (at === current) {
          current = (at + 1) % endpoints.length;
          login.forget();
          staying.abort();
          staying = new AbortController();
        }
        if (reasons.length < endpoints.length) continue;
        throw new Error(`etcd does not answer: ${reasons.join(", ")}`);
      }
    }
  };
  return {
    call,
    /** A response that goes on. A watch comes after other calls, which have found the endpoint. */
    async open(path: string, body: object, signal: AbortSignal): Promise<IncomingMessage> {
      const endpoint = endpoints[current]!;
      const ended = AbortSignal.any([signal, staying.signal]);
      return post(endpoint, path, body, await login.token(endpoint), ended);
    },
    time: () => (timeOffsetMs === null ? null : performance.now() + timeOffsetMs),
    close: post.close,
  };
}

type Ask = (endpoint: string, path: string, body: object, token: string) => Promise<Answer>;

/** Sends requests as `user`, with one token for as long as etcd accepts it. */
function createLogin({ user, passwordFile }: EtcdSettings, ask: Ask) {
  let cached = "";
  const token = async (endpoint: string): Promise<string> => {
    if (user === "" || cached !== "") return cached;
    const body = { name: user, password: passwordOf(passwordFile) };
    try {
      cached = (await ask(endpoint, "auth/authenticate", body, "")).token ?? "";
    } catch (error) {
      // Authentication is not enabled: everybody may do everything.
      if (!/authentication is not enabled/.test((error as Error).message)) throw error;
    }
    return cached;
  };
  return {
    token,
    /** E6. */
    forget(): void {
      cached = "";
    },
    async ask(endpoint: string, path: string, body: object): Promise<Answer> {
      const used = await token(endpoint);
      try {
        return await ask(endpoint, path, body, used);
      } catch (error) {
        if (!isAboutToken(error)) throw error;
        if (cached === used) cached = "";
        return ask(endpoint, path, body, await token(endpoint));
      }
    },
  };
}

/** A JWT is outdated by each change of users or roles. */
function isAboutToken(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return (
    error.code === UNAUTHENTICATED || /revision .* is old|invalid auth token/.test(error.message)
  );
}

/** One POST request; resolves with the beginning of the response. */
function createPoster({ ca, certificate, key }: EtcdSettings) {
  const authorities = createAuthorities();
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
    if (typeof secureContext === "string") return Promise.reject(new Error(secureContext));
    const headers = { "content-type": "application/json", ...(token && { authorization: token }) };
    const text = JSON.stringify(body);
    return sendRequest({ url, method: "POST", headers, body: text, signal, pool, secureContext });
  };
  return Object.assign(post, { close: pool.close });
}

function passwordOf(file: string): string {
  const octets = readRegular(file, PASSWORD_SIZE_MAX);
  if (typeof octets === "string") throw new Error(`passwordFile ${file}: ${octets}`);
  return Buffer.from(octets)
    .toString("utf8")
    .replace(/\r?\n$/, "");
}

/** E5. Throws an EtcdError for what etcd refuses, and another one if something else has answered. */
function answerOf(text: string, status = 0): Answer {
  let answer: Answer | null = null;
  try {
    // A request with several answers, such as that for a lease, has one on each line.
    answer = JSON.parse(text.split("\n", 1)[0]!);
  } catch {
    // Reported below.
  }
  const about: JsonError = typeof answer?.error === "object" ? answer.error : (answer ?? {});
  const code = about?.grpc_code ?? about?.code;
  if (typeof code === "number") {
    throw new EtcdError(code, String(about.message ?? "").replace(/^etcdserver: /, ""));
  }
  if (status === 200 && (answer?.header ?? answer?.result) !== undefined) return answer!;
  if (status === 400 && /CommonName/.test(text)) {
    throw new Error("etcd rejects a `certificate` with a common name (CN): use one without it");
  }
  const hint =
    status === 404 ? "; set `enable-grpc-gateway: true` in the configuration of etcd" : "";
  throw new Error(`status ${status}, and no answer of etcd v3${hint}`);
}

/** Wrong credentials in words that name the setting. */
function refusalText({ message }: EtcdError, { user, passwordFile }: EtcdSettings): string {
  if (/authentication failed/.test(message)) {
    return `etcd refuses user ${user} with the password in ${passwordFile}`;
  }
  if (/user name is empty/.test(message)) return "etcd requires `user` and `passwordFile`";
  if (/permission denied/.test(message)) {
    return `etcd does not allow user ${user} to read and write keys with this prefix`;
  }
  return `etcd refuses the request: ${message}`;
}

function connectionText(error: unknown): string {
  const { name, code = "" } = error as NodeJS.ErrnoException;
  if (name === "TimeoutError" || name === "AbortError") return "no response";
  if (code === "ECONNREFUSED") return "connection refused";
  if (/^(UNABLE_TO|SELF_SIGNED|DEPTH_ZERO)/.test(code)) {
    return "its certificate is not signed by an authority in `ca`";
  }
  if (/ALERT.*CERT/.test(code)) return "it requires another `certificate` with its `key`";
  return reasonOf(error);
}

function endReason({ compact_revision: compacted, cancel_reason: reason }: WatchAnswer): string {
  return compacted === undefined
    ? `etcd has ended the watch: ${reason || "no reason given"}`
    : "etcd has compacted the revisions that were asked for";
}

async function* linesOf(response: IncomingMessage): AsyncGenerator<string> {
  let rest = "";
  for await (const piece of response.setEncoding("utf8")) {
    const lines = `${rest}${piece}`.split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
  if (rest !== "") yield rest;
}

function rangeOf({ kvs = [], header }: Answer): EtcdRange {
  return { keys: kvs.map(keyOf), revision: Number(header?.revision ?? 0) };
}

function keyOf({ key, value = "", mod_revision: modified = "0" }: JsonKey): EtcdKey {
  return {
    key: Buffer.from(key, "base64").toString(),
    value: Buffer.from(value, "base64"),
    modified: Number(modified),
  };
}

const base64 = (data: string | Uint8Array): string => Buffer.from(data).toString("base64");

/** The first key after all below this prefix, which ends with a slash. */
export const keyAfter = (prefix: string): string => `${prefix.slice(0, -1)}0`;

/** The first key after all that begin so. */
function endOf(prefix: string): string {
  const octets = Buffer.from(prefix);
  octets[octets.length - 1]! += 1;
  return octets.toString("base64");
}
