// SPDX-License-Identifier: Apache-2.0
/** The messages and methods as a file for compilers of Protocol Buffers: azimuth.proto. */
import { PROTO_PACKAGE, PROTO_SERVICE, type ProtoFile, type ProtoMessage } from "./proto.ts";

export function protoText({ messages, methods, watch }: ProtoFile): string {
  const names = new Set(methods.map(({ name }) => name));
  // Within a service a name is first looked for among its methods.
  const typeOf = ({ name }: ProtoMessage): string =>
    names.has(name) ? `.${PROTO_PACKAGE}.${name}` : name;
  const service = methods.flatMap(({ name, row, input, output }) => [
    ...commentLines(row.doc),
    `  rpc ${name}(${input.name}) returns (${typeOf(output)});`,
  ]);
  return [
    "// SPDX-License-Identifier: Apache-2.0",
    "// Generated from src/app/api by scripts/gen.ts. Not edited.",
    'syntax = "proto3";',
    `package ${PROTO_PACKAGE};`,
    "",
    "// State and control of an Azimuth name server.",
    `service ${PROTO_SERVICE} {`,
    ...service,
    ...commentLines(watch.row.doc),
    `  rpc ${watch.name}(${watch.input.name}) returns (stream ${watch.output.name});`,
    "}",
    ...messages.flatMap(messageLines),
    "",
  ].join("\n");
}

function messageLines({ name, fields }: ProtoMessage): readonly string[] {
  const lines = fields.flatMap(({ name: key, number, type, label, doc }) => {
    const kind = typeof type === "string" ? type : type.name;
    const whole = label === "map" ? `map<string, ${kind}>` : kind;
    const prefix = label === "repeated" || label === "optional" ? `${label} ` : "";
    return [...commentLines(doc), `  ${prefix}${whole} ${key} = ${number};`];
  });
  return lines.length === 0 ? ["", `message ${name} {}`] : ["", `message ${name} {`, ...lines, "}"];
}

function commentLines(doc: string): readonly string[] {
  return doc === "" ? [] : [`  // ${doc}`];
}
