// SPDX-License-Identifier: Apache-2.0
/** The methods of gRPC: one for each route, Watch, health and reflection. */
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { PROBLEM_MEDIA, problemReply, type Reply } from "../../http/problem.ts";
import type { RouteRow } from "../../http/route.ts";
import { BUSY, queueWork } from "../../http/work-queue.ts";
import type { Caller } from "../access.ts";
import { carryOut } from "../carry-out.ts";
import { framed } from "./frames.ts";
import {
  PROTO_PACKAGE,
  PROTO_SERVICE,
  type ProtoMessage,
  type ProtoMethod,
  protoFile,
} from "./proto.ts";
import { decodeMessage, encodeMessage } from "./protobuf.ts";
import type { GrpcOptions } from "./server.ts";
import { checkHealth, createReflection, HEALTH, REFLECTIONS, watchHealth } from "./standard.ts";
import { begin, endWith, readMessages, sendOne } from "./stream.ts";
import { createWatches } from "./watch.ts";

export interface Call {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  readonly caller: Caller;
  /** Gets what the method throws. */
  readonly failed: (error: unknown) => void;
}

export interface GrpcMethod {
  /** What the gate needs to know. */
  readonly row: Partial<RouteRow>;
  serve(call: Call): void;
}

/** A method that takes one message. */
type Unary = (call: Call, octets: Buffer) => void;

/** All methods, by path. */
export function createMethods(options: GrpcOptions): ReadonlyMap<string, GrpcMethod> {
  const proto = protoFile();
  const methods = new Map<string, GrpcMethod>();
  const add = (path: string, row: GrpcMethod["row"], answer: Unary): void => {
    const serve = (call: Call): void =>
      readMessages(call.stream, options, (octets) => {
        inTurn(row.id ?? path, call, () => answer(call, octets));
      });
    methods.set(path, { row, serve });
  };
  const own = `/${PROTO_PACKAGE}.${PROTO_SERVICE}`;
  for (const method of proto.methods) {
    add(`${own}/${method.name}`, method.row, (call, octets) => run(options, method, call, octets));
  }
  add(`${own}/Watch`, proto.watch.row, watchMethod(options, proto.watch));

  const isReady = (): boolean => options.view.ready().ok;
  const health = { role: "read", openAs: "health" } as const;
  add(`/${HEALTH}/Check`, health, ({ stream }, octets) => checkHealth(stream, octets, isReady));
  const watchReady = watchHealth(isReady);
  add(`/${HEALTH}/Watch`, health, ({ stream }, octets) => watchReady(stream, octets));

  const serve = reflectionMethod(options, createReflection(proto));
  for (const name of REFLECTIONS) {
    methods.set(`/${name}/ServerReflectionInfo`, { row: { role: "read" }, serve });
  }
  return methods;
}

function inTurn(kind: string, { stream, failed }: Call, work: () => void): void {
  const isTaken = queueWork(kind, () => {
    try {
      if (!stream.destroyed) work();
    } catch (error) {
      failed(error);
    }
  });
  if (isTaken) return;
  endWith(stream, BUSY);
  stream.close();
}

function watchMethod({ view }: GrpcOptions, { input, output }: ProtoMethod): Unary {
  const watches = createWatches(view, (one) => framed(encodeMessage(output, { ...one })));
  return ({ stream }, octets) => {
    const request = decodeMessage(input, octets);
    if (request === null) return endWith(stream, notA(input));
    if (watches.isFull()) return endWith(stream, problemReply(429, "Too many clients watch."));
    if (begin(stream)) watches.start(stream, (request["after"] as number | undefined) ?? null);
  };
}

/** A question is read only when the previous answer is sent, because answers are much larger. */
function reflectionMethod(
  options: GrpcOptions,
  reflect: (octets: Buffer) => Buffer | null,
): GrpcMethod["serve"] {
  return (call) => {
    const { stream } = call;
    if (!begin(stream)) return;
    const answer = (octets: Buffer, more: () => void): void =>
      inTurn("reflection", call, () => {
        const reply = reflect(octets);
        if (reply === null) stream.end();
        else stream.write(framed(reply), more);
      });
    readMessages(stream, options, answer, () => stream.end());
  };
}

const notA = ({ name }: ProtoMessage): Reply => problemReply(400, `The message is no ${name}.`);

function run(options: GrpcOptions, method: ProtoMethod, call: Call, octets: Buffer): void {
  const { row, input } = method;
  const { stream, headers, caller, failed } = call;
  const request = decodeMessage(input, octets);
  if (request === null) {
    endWith(stream, notA(input));
    return;
  }
  const missing = Object.keys(row.params).filter((name) => request[name] === undefined);
  if (missing.length > 0) {
    const reasons = missing.map((name) => `${name}: is missing`);
    endWith(stream, problemReply(400, "The message is not valid.", reasons));
    return;
  }
  const ask = {
    ...partsOf(row, request),
    accept: "",
    peer: options.peerOf(stream),
    caller,
    user: undefined,
    ifMatch: headers["if-match"],
    ifNoneMatch: headers["if-none-match"],
  };
  carryOut(row, options, ask, (reply) => answer(stream, method, reply), failed);
}

/** Which fields of a request REST has in its path, its query and its body. */
function partsOf(row: RouteRow, request: Record<string, unknown>) {
  const hasParams = Object.keys(row.params).length > 0;
  if (!hasParams && row.body === null) return { params: {}, query: request };
  const of = (isMeant: (key: string) => boolean): Record<string, unknown> =>
    Object.fromEntries(Object.entries(request).filter(([key]) => isMeant(key)));
  const ofBody = (key: string): boolean => row.body !== null && key in row.body.shape;
  return {
    params: of((key) => key in row.params) as Record<string, string>,
    query: of((key) => !(key in row.params) && !ofBody(key)),
    ...(row.body === null ? {} : { body: of(ofBody) }),
  };
}

function answer(stream: ServerHttp2Stream, { output }: ProtoMethod, reply: Reply): void {
  if (reply.media === PROBLEM_MEDIA) {
    endWith(stream, reply);
    return;
  }
  const { document = { text: reply.body } } = reply;
  const whole = Array.isArray(document) ? { items: document, next: reply.next } : document;
  const message = encodeMessage(output, whole as Readonly<Record<string, unknown>>);
  sendOne(stream, message, reply.headers?.["etag"]);
}
