// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the gRPC methods: one for each REST route, whose handler it runs, and Watch, health and
 * reflection.
 */

import { problemReply, type Reply } from "../../../runtime/http/problem.ts";
import { ReplyMemory } from "../../../runtime/http/reply-memory.ts";
import type { RouteRow } from "../../../runtime/http/route.ts";
import { passOnOrCarryOut } from "../carry-out.ts";
import { awaitRequestTurn, LARGE_BODY_SIZE, replyToRefusal } from "../request-budget.ts";
import type { Call, GrpcMethod, GrpcOptions } from "./call.ts";
import {
  buildProtoFile,
  PROTO_PACKAGE,
  PROTO_SERVICE,
  type ProtoMessage,
  type ProtoMethod,
} from "./proto.ts";
import { decodeMessage, encodeMessage } from "./protobuf.ts";
import { sendReply } from "./reply.ts";
import { checkHealth, createReflection, HEALTH, REFLECTIONS, watchHealth } from "./standard.ts";
import { createWatches } from "./watch.ts";

/** All methods, by path. */
export function createMethods(options: GrpcOptions): ReadonlyMap<string, GrpcMethod> {
  const proto = buildProtoFile();
  const methods = new Map<string, GrpcMethod>();
  const servicePath = `/${PROTO_PACKAGE}.${PROTO_SERVICE}`;

  for (const method of proto.methods) {
    const handle = (call: Call, octets: Buffer): void => {
      if (octets.length <= LARGE_BODY_SIZE) runMethod(options, method, call, octets);
      else runInTurn(options, method, call, octets).catch(call.fail);
    };
    methods.set(`${servicePath}/${method.name}`, { row: method.row, handle });
  }
  methods.set(`${servicePath}/Watch`, {
    row: proto.watch.row,
    handle: watchMethod(options, proto.watch),
  });

  const isReady = (): boolean => options.view.ready().ok;
  // The health methods have no REST route. This row gives the access check what it needs.
  const row = { role: "read", openAs: "health" } as const;
  methods.set(`/${HEALTH}/Check`, { row, handle: checkHealth(isReady) });
  methods.set(`/${HEALTH}/Watch`, { row, handle: watchHealth(isReady) });

  const reflection = reflectionMethod(createReflection(proto));
  for (const name of REFLECTIONS) methods.set(`/${name}/ServerReflectionInfo`, reflection);
  return methods;
}

/** Returns the handler of Watch, which streams the changes of state. */
function watchMethod({ view }: GrpcOptions, { input, output }: ProtoMethod): GrpcMethod["handle"] {
  const watches = createWatches(view, (transition) => encodeMessage(output, { ...transition }));
  return (call, octets) => {
    const request = decodeMessage(input, octets);
    if (request === null) return call.refuse(invalidMessageReply(input));
    if (watches.isFull()) return call.refuse(problemReply(429, "Too many Watch streams are open."));

    call.begin();
    const after = (request["after"] as number | undefined) ?? null;
    // The last argument lets the stream end when the caller's session or stored token does.
    watches.start(call.replies, after, call.caller.stored?.isValid);
  };
}

/** A request is read only when the previous reply is sent, because replies are much larger. */
function reflectionMethod(reflect: (octets: Buffer) => Buffer | null): GrpcMethod {
  return {
    row: { role: "read", rights: "own" },
    takesStream: true,
    handle({ replies }, octets, next) {
      const reply = reflect(octets);
      if (reply === null) replies.end();
      else replies.write(reply, next);
    },
  };
}

const invalidMessageReply = ({ name }: ProtoMessage): Reply =>
  problemReply(400, `The message is not a valid ${name}.`);

/** Decodes and runs a large message only when the memory budget admits it. */
async function runInTurn(options: GrpcOptions, method: ProtoMethod, call: Call, octets: Buffer) {
  const request = { row: method.row, params: {}, size: octets.length };
  // `turn` is a refusal, or the function that releases the reserved memory.
  const turn = await awaitRequestTurn(request).catch(replyToRefusal);
  if (typeof turn !== "function") return call.refuse(turn);

  if (call.replies.destroyed) return turn();
  call.replies.once("close", turn);
  runMethod(options, method, call, octets);
}

function runMethod(options: GrpcOptions, method: ProtoMethod, call: Call, octets: Buffer): void {
  const { row, input } = method;
  const { metadata, caller, peer } = call;
  const request = decodeMessage(input, octets);
  if (request === null) {
    call.refuse(invalidMessageReply(input));
    return;
  }

  const missing = Object.keys(row.params).filter((name) => request[name] === undefined);
  if (missing.length > 0) {
    const reasons = missing.map((name) => `${name}: is missing`);
    call.refuse(problemReply(400, "The message is not valid.", reasons));
    return;
  }

  const isGone = (): boolean => call.replies.destroyed;
  const memory = new ReplyMemory(row.id, isGone);
  call.replies.once("close", () => memory.release());

  const apiRequest = {
    ...splitRequestFields(row, request),
    accept: "",
    peer,
    caller,
    user: undefined,
    isGone,
    memory,
    ifMatch: metadata.get("if-match")[0]?.toString(),
    ifNoneMatch: metadata.get("if-none-match")[0]?.toString(),
  };

  passOnOrCarryOut(
    row,
    options,
    apiRequest,
    metadata.getMap(),
    (reply) => sendReply(call, method.output, reply, memory),
    call.fail,
  );
}

/** Splits the fields of a message into those that REST has in its path, its query and its body. */
function splitRequestFields(row: RouteRow, request: Record<string, unknown>) {
  const hasParams = Object.keys(row.params).length > 0;
  if (!hasParams && row.body === null) return { params: {}, query: request };

  const pickFields = (isWanted: (key: string) => boolean): Record<string, unknown> =>
    Object.fromEntries(Object.entries(request).filter(([key]) => isWanted(key)));
  const isBodyField = (key: string): boolean => row.body !== null && key in row.body.shape;
  return {
    params: pickFields((key) => key in row.params) as Record<string, string>,
    query: pickFields((key) => !(key in row.params) && !isBodyField(key)),
    ...(row.body === null ? {} : { body: pickFields(isBodyField) }),
  };
}
