// SPDX-License-Identifier: Apache-2.0
/**
 * Prints the API's messages and methods as the file azimuth.proto, from which clients can be
 * generated.
 */
import { PROTO_PACKAGE, PROTO_SERVICE, type ProtoFile, type ProtoMessage } from "./proto.ts";

export function formatProtoFile({ messages, methods, watch }: ProtoFile): string {
  const names = new Set(methods.map(({ name }) => name));
  // Within a service, a name is resolved among its methods first. So a message that has the name of
  // a method needs its full name.
  const outputTypeName = ({ name }: ProtoMessage): string =>
    names.has(name) ? `.${PROTO_PACKAGE}.${name}` : name;
  const service = methods.flatMap(({ name, row, input, output }) => [
    ...commentLines(row.doc),
    `  rpc ${name}(${input.name}) returns (${outputTypeName(output)});`,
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
    const fieldType = label === "map" ? `map<string, ${kind}>` : kind;
    const prefix = label === "repeated" || label === "optional" ? `${label} ` : "";
    return [...commentLines(doc), `  ${prefix}${fieldType} ${key} = ${number};`];
  });
  return lines.length === 0 ? ["", `message ${name} {}`] : ["", `message ${name} {`, ...lines, "}"];
}

function commentLines(doc: string): readonly string[] {
  return doc === "" ? [] : [`  // ${doc}`];
}
