// SPDX-License-Identifier: Apache-2.0
/**
 * Sends requests to a running server: HTTP over its control socket, or HTTPS to another machine.
 *
 * The result is one of three values and not an exception, because each leads to a different exit
 * code.
 */
import type { RequestOptions } from "node:https";
import { SOCKET_HEADER, USER_HEADER } from "../../state/documents/documents.ts";
import { readBody, sendRequest } from "../net/http-client.ts";

export type ServerReply =
  /** 2xx: the document. Of a part of a list, `next` is the path of the next one. */
  | { readonly kind: "document"; readonly document: unknown; readonly next?: string }
  /** Any other status: the content of the problem document (RFC 9457). */
  | {
      readonly kind: "problem";
      readonly detail: string;
      readonly reasons: readonly string[];
      readonly status?: number;
    }
  /** No server answered; a phrase for people. */
  | {
      readonly kind: "unreachable";
      readonly reason: string;
      /** Nothing listens there, so the request was not sent. */
      readonly isMissing?: boolean;
      /** The API's address gives fewer rights than the missing socket would, and has refused. */
      readonly refusal?: ServerReply;
    };

export type Method = "GET" | "POST" | "PUT" | "DELETE";

/** A query is answered from memory; a server that needs longer than this is stuck. */
const READ_TIMEOUT_MS = 10_000;
/** A reload may compile millions of records before it answers. */
const CHANGE_TIMEOUT_MS = 600_000;
/** Octets; more than the endpoints of the largest table take. */
const REPLY_MAX = 256 * 1024 * 1024;

/** Where the API of a server listens beside its control socket. */
export interface ApiAddress {
  readonly host: string;
  readonly port: number;
}

/** A server on another machine. */
export interface RemoteServer {
  /** `https://ns1.example.org:8443`; may have a path, for a proxy in front. */
  readonly url: string;
  readonly token: string | null;
  /** Authorities in PEM; null for those that come with Node. */
  readonly ca: readonly string[] | null;
  /** SHA-256 fingerprints of certificates that count under any name: a self-signed one is its own CA. */
  readonly pinned: readonly string[];
}

/** The same as `askServer` for another machine. */
export async function askRemote(
  { url, token, ca, pinned }: RemoteServer,
  method: Method,
  path: string,
  user = "",
  body?: object | Uint8Array,
  headers: Readonly<Record<string, string>> = {},
): Promise<ServerReply> {
  const { protocol, hostname, port, pathname } = new URL(url);
  const { checkServerIdentity } = await import("node:tls");
  const to: RequestOptions = {
    protocol,
    host: hostname.replace(/^\[|\]$/g, ""),
    ...(port === "" ? {} : { port }),
    headers: {
      ...headers,
      ...headersOf(method, user),
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
    },
    ...(ca === null ? {} : { ca: [...ca] }),
    checkServerIdentity: (host, certificate) =>
      pinned.includes(certificate.fingerprint256)
        ? undefined
        : checkServerIdentity(host, certificate),
  };
  return send(to, method, pathname.replace(/\/$/, "") + path, body);
}

/** `localhost` and loopback addresses, as a URL writes them. */
export function isLoopbackHost(host: string): boolean {
  return host === "localhost" || host === "[::1]" || /^127\.\d+\.\d+\.\d+$/.test(host);
}

/** The audit log gets the user who makes a change. A person's likely mistakes are to be refused. */
function headersOf(method: Method, user: string): Readonly<Record<string, string>> {
  if (method === "GET") return {};
  return { prefer: "handling=strict", ...(user && { [USER_HEADER]: encodeURIComponent(user) }) };
}

/**
 * Sends one request. `path` begins with a slash and is already encoded. A server whose state folder
 * cannot be written has no control socket: it is asked at `address`, and answers only if that socket
 * would be its own.
 */
export async function askServer(
  socketPath: string,
  method: Method,
  path: string,
  address: ApiAddress | null = null,
  user = "",
  body?: object | Uint8Array,
): Promise<ServerReply> {
  const own = headersOf(method, user);
  const reply = await send({ socketPath, headers: own }, method, path, body);
  if (address === null || reply.kind !== "unreachable" || !reply.isMissing) return reply;
  const headers = { ...own, [SOCKET_HEADER]: encodeURIComponent(socketPath) };
  const second = await send({ ...address, headers }, method, path, body);
  if (second.status === 401 || second.status === 403) return { ...reply, refusal: second };
  // Another server, or another program.
  return second.kind === "unreachable" || second.status === 421 ? reply : second;
}

async function send(
  to: RequestOptions,
  method: Method,
  path: string,
  body: object | Uint8Array | undefined,
): Promise<ServerReply & { readonly status?: number }> {
  const isFile = body instanceof Uint8Array;
  const media = isFile ? "application/octet-stream" : "application/json";
  const timeoutMs = method === "GET" ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS;
  try {
    const response = await sendRequest({
      ...to,
      method,
      path,
      headers: {
        ...to.headers,
        accept: "application/json",
        ...(body === undefined ? {} : { "content-type": media }),
      },
      body: body === undefined || isFile ? body : JSON.stringify(body),
      idle: { ms: timeoutMs, message: `no answer within ${timeoutMs / 1000} s` },
    });
    const text = new TextDecoder().decode(await readBody(response, REPLY_MAX));
    const isText = response.headers["content-type"]?.startsWith("text/plain") === true;
    const status = response.statusCode ?? 0;
    const next = /^<.*?(\/api\/v1\/[^>]*)>; rel="next"/.exec(String(response.headers["link"]))?.[1];
    return { ...readReply(status, text, isText), status, ...(next && { next }) };
  } catch (thrown) {
    const error = thrown as NodeJS.ErrnoException;
    const isMissing = error.code === "ENOENT" || error.code === "ECONNREFUSED";
    const lacksRights = error.code === "EACCES" && to.socketPath !== undefined;
    const remedy = lacksRights ? "; run the command as root or as the server's user" : "";
    return { kind: "unreachable", reason: reasonOf(error) + remedy, isMissing };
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
  // The API of PowerDNS has `error`.
  const { error, detail = error, reasons } = (document ?? {}) as Record<string, unknown>;
  return {
    kind: "problem",
    detail: typeof detail === "string" ? detail : `status ${status}`,
    reasons: Array.isArray(reasons) ? reasons.map(String) : [],
  };
}

function reasonOf(error: NodeJS.ErrnoException): string {
  if (error.code === "ENOENT") return "the socket does not exist";
  if (error.code === "ECONNREFUSED") return "connection refused";
  if (error.code === "EACCES" || error.code === "EPERM") return "permission denied";
  return TLS_REASONS[error.code ?? ""] ?? error.message;
}

const UNTRUSTED = "its certificate is not trusted; give the certificate or its authority with --ca";
/** What people can do about a server's certificate. */
const TLS_REASONS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "its certificate has expired",
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
  ERR_TLS_CERT_ALTNAME_INVALID: "its certificate is for another name",
  ENOTFOUND: "there is no such host",
};
