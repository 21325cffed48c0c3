// SPDX-License-Identifier: Apache-2.0
/**
 * Sends requests to a running server: HTTP over its control socket, or HTTPS to another machine.
 *
 * The result is one of three values and not an exception, because each leads to a different exit
 * code.
 */
import type { RequestOptions } from "node:https";
import { type ApiCall, readNextCursor } from "../../base/common/api.ts";
import { readBody, sendRequest } from "../../base/system/http-client.ts";
import { SOCKET_HEADER, USER_HEADER } from "../../state/documents/documents.ts";

export type ServerReply<T = unknown> =
  /** Status 2xx. For a page of a list, `next` is the cursor of the next page. */
  | { readonly kind: "document"; readonly document: T; readonly next?: string }
  /** Any other status: the content of the problem document (RFC 9457). */
  | {
      readonly kind: "problem";
      readonly detail: string;
      readonly reasons: readonly string[];
      /** The harms for which a change needs `force`. */
      readonly harms?: readonly string[];
      readonly status?: number;
    }
  /** No server answered. `reason` is a phrase for people. */
  | {
      readonly kind: "unreachable";
      readonly reason: string;
      /** Nothing listens there, so the request was not sent. */
      readonly isMissing?: boolean;
      /**
       * The socket was missing, and the API's address, which grants fewer rights, refused with this
       * reply.
       */
      readonly refusal?: ServerReply<never>;
    };

/** A query is answered from memory; a server that needs longer than this is stuck. */
const READ_TIMEOUT_MS = 10_000;
/** A reload may compile millions of records before it answers. */
const CHANGE_TIMEOUT_MS = 600_000;
/** In octets. It exceeds the list of endpoints of the largest table. */
const REPLY_MAX = 256 * 1024 * 1024;

/** Where the API of a server listens beside its control socket. */
export interface ApiAddress {
  readonly host: string;
  readonly port: number;
}

export type FindApiAddress = () => Promise<ApiAddress | null>;

/** A server on another machine. */
export interface RemoteServer {
  /** `https://ns1.example.org:8443`; may have a path, for a proxy in front. */
  readonly url: string;
  readonly token: string | null;
  /** Authorities in PEM; null for those that come with Node. */
  readonly ca: readonly string[] | null;
  /**
   * SHA-256 fingerprints of certificates that are accepted under any name, for self-signed ones.
   */
  readonly pinned: readonly string[];
}

export async function askRemote<T>(
  { url, token, ca, pinned }: RemoteServer,
  call: ApiCall<T>,
  user = "",
): Promise<ServerReply<T>> {
  const { protocol, hostname, port, pathname } = new URL(url);
  const { checkServerIdentity } = await import("node:tls");

  const target: RequestOptions = {
    protocol,
    host: hostname.replace(/^\[|\]$/g, ""),
    ...(port === "" ? {} : { port }),
    headers: {
      ...buildChangeHeaders(call, user),
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
    },
    ...(ca === null ? {} : { ca: [...ca] }),
    checkServerIdentity: (host, certificate) =>
      pinned.includes(certificate.fingerprint256)
        ? undefined
        : checkServerIdentity(host, certificate),
  };
  return send(target, { ...call, path: pathname.replace(/\/$/, "") + call.path });
}

/** `localhost` and loopback addresses, as a URL writes them. */
export function isLoopbackHost(host: string): boolean {
  return host === "localhost" || host === "[::1]" || /^127\.\d+\.\d+\.\d+$/.test(host);
}

/**
 * For a change: names the user for the audit log, and asks the server to refuse likely mistakes.
 */
function buildChangeHeaders(
  { method, ifMatch }: ApiCall,
  user: string,
): Readonly<Record<string, string>> {
  if (method === "GET") return {};
  return {
    ...(user && { [USER_HEADER]: encodeURIComponent(user) }),
    ...(ifMatch && { "if-match": ifMatch }),
  };
}

/**
 * Sends one request to the server on this machine. A server whose state folder cannot be written
 * has no control socket. It is then reached at its address, and answers only if `socketPath` would be
 * its own.
 */
export async function askServer<T>(
  socketPath: string,
  call: ApiCall<T>,
  findAddress: FindApiAddress | null = null,
  user = "",
): Promise<ServerReply<T>> {
  const changeHeaders = buildChangeHeaders(call, user);
  const reply = await send({ socketPath, headers: changeHeaders }, call);
  if (reply.kind !== "unreachable" || !reply.isMissing) return reply;

  const address = (await findAddress?.()) ?? null;
  if (address === null) return reply;

  const headers = { ...changeHeaders, [SOCKET_HEADER]: encodeURIComponent(socketPath) };
  const fallbackReply = await send({ ...address, headers }, call);
  if (fallbackReply.kind === "problem" && [401, 403].includes(fallbackReply.status ?? 0))
    return { ...reply, refusal: fallbackReply };
  // Status 421 means that the address belongs to another server.
  return fallbackReply.kind === "unreachable" || fallbackReply.status === 421
    ? reply
    : fallbackReply;
}

async function send<T>(
  target: RequestOptions,
  { method, path, body }: ApiCall<T>,
): Promise<ServerReply<T> & { readonly status?: number }> {
  const isFile = body instanceof Uint8Array;
  const media = isFile ? "application/octet-stream" : "application/json";
  const timeoutMs = method === "GET" ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS;

  try {
    const response = await sendRequest({
      ...target,
      method,
      path,
      headers: {
        ...target.headers,
        accept: "application/json",
        ...(body === undefined ? {} : { "content-type": media }),
      },
      body: body === undefined || isFile ? body : JSON.stringify(body),
      idle: { ms: timeoutMs, message: `no answer within ${timeoutMs / 1000} s` },
    });

    const text = new TextDecoder().decode(await readBody(response, REPLY_MAX));
    const isText = response.headers["content-type"]?.startsWith("text/plain") === true;
    const status = response.statusCode ?? 0;
    const next = readNextCursor(String(response.headers["link"]));
    return {
      ...(readReply(status, text, isText) as ServerReply<T>),
      status,
      ...(next && { next }),
    };
  } catch (thrown) {
    const error = thrown as NodeJS.ErrnoException;
    const isMissing = error.code === "ENOENT" || error.code === "ECONNREFUSED";
    const lacksRights = error.code === "EACCES" && target.socketPath !== undefined;
    const remedy = lacksRights ? "; run the command as root or as the server's user" : "";
    return { kind: "unreachable", reason: describeConnectionError(error) + remedy, isMissing };
  }
}

function readReply(status: number, text: string, isText: boolean): ServerReply {
  let document: unknown;
  // A master file is itself the document.
  if (isText && status === 200) return { kind: "document", document: text };

  try {
    document = JSON.parse(text);
  } catch {
    return { kind: "problem", detail: `status ${status}, and the reply is not JSON`, reasons: [] };
  }
  if (status >= 200 && status < 300) return { kind: "document", document };

  // The PowerDNS API has `error` in place of `detail`.
  const { error, detail = error, reasons, errors } = (document ?? {}) as Record<string, unknown>;
  const harms = (Array.isArray(errors) ? errors : []).filter((entry) => entry?.field === "force");
  return {
    kind: "problem",
    detail: typeof detail === "string" ? detail : `status ${status}`,
    reasons: Array.isArray(reasons) ? reasons.map(String) : [],
    ...(harms.length > 0 && { harms: harms.map((harm) => String(harm.detail)) }),
  };
}

function describeConnectionError(error: NodeJS.ErrnoException): string {
  if (error.code === "ENOENT") return "the socket does not exist";
  if (error.code === "ECONNREFUSED") return "connection refused";
  if (error.code === "EACCES" || error.code === "EPERM") return "permission denied";
  return TLS_REASONS[error.code ?? ""] ?? error.message;
}

const UNTRUSTED = "its certificate is not trusted; give the certificate or its authority with --ca";
const TLS_REASONS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "its certificate has expired",
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
  ERR_TLS_CERT_ALTNAME_INVALID: "its certificate is for another name",
  ENOTFOUND: "there is no such host",
};
