// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes the API's messages and methods as a FileDescriptorProto, which gRPC reflection sends to
 * clients such as grpcurl.
 *
 * https://github.com/protocolbuffers/protobuf/blob/main/src/google/protobuf/descriptor.proto
 */
import {
  PROTO_PACKAGE,
  PROTO_SERVICE,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
} from "./proto.ts";
import { encodeMessage } from "./protobuf.ts";

/** Builds a message from rows `name: [field number, type, label]`. */
export function protoMessage(
  name: string,
  rows: Readonly<Record<string, readonly [number, ProtoField["type"], "repeated"?]>>,
): ProtoMessage {
  const fields = Object.entries(rows).map(([key, row]): ProtoField => {
    const [number, type, label = "plain"] = row;
    return { name: key, number, type, label, doc: "" };
  });
  return { name, fields };
}

/** The messages of descriptor.proto, with only the fields that are needed here. */
const enumValue = protoMessage("EnumValueDescriptorProto", {
  name: [1, "string"],
  number: [2, "int32"],
});
const enumType = protoMessage("EnumDescriptorProto", {
  name: [1, "string"],
  value: [2, enumValue, "repeated"],
});
const field = protoMessage("FieldDescriptorProto", {
  name: [1, "string"],
  number: [3, "int32"],
  label: [4, "int32"],
  type: [5, "int32"],
  typeName: [6, "string"],
  oneofIndex: [9, "int32"],
  jsonName: [10, "string"],
  proto3Optional: [17, "bool"],
});
const mapEntry = protoMessage("DescriptorProto", {
  name: [1, "string"],
  field: [2, field, "repeated"],
  options: [7, protoMessage("MessageOptions", { mapEntry: [7, "bool"] })],
});
const messageType = protoMessage("DescriptorProto", {
  name: [1, "string"],
  field: [2, field, "repeated"],
  nestedType: [3, mapEntry, "repeated"],
  enumType: [4, enumType, "repeated"],
  oneofDecl: [8, protoMessage("OneofDescriptorProto", { name: [1, "string"] }), "repeated"],
});
const method = protoMessage("MethodDescriptorProto", {
  name: [1, "string"],
  inputType: [2, "string"],
  outputType: [3, "string"],
  serverStreaming: [6, "bool"],
});
const service = protoMessage("ServiceDescriptorProto", {
  name: [1, "string"],
  method: [2, method, "repeated"],
});
const file = protoMessage("FileDescriptorProto", {
  name: [1, "string"],
  package: [2, "string"],
  messageType: [4, messageType, "repeated"],
  service: [6, service, "repeated"],
  syntax: [12, "string"],
});

/** The numbers of FieldDescriptorProto.Type and .Label. */
const TYPES = { double: 1, int64: 3, int32: 5, bool: 8, string: 9, bytes: 12 } as const;
const MESSAGE = 11;
const ENUM = 14;
const OPTIONAL = 1;
const REPEATED = 3;

const fullName = (name: string): string => `.${PROTO_PACKAGE}.${name}`;

export function encodeProtoDescriptor({ messages, methods, watch }: ProtoFile): Buffer {
  return encodeMessage(file, {
    name: "azimuth.proto",
    package: PROTO_PACKAGE,
    syntax: "proto3",
    messageType: messages.map(describeMessage),
    service: [
      {
        name: PROTO_SERVICE,
        method: [...methods, watch].map((rpc) => ({
          name: rpc.name,
          inputType: fullName(rpc.input.name),
          outputType: fullName(rpc.output.name),
          serverStreaming: rpc === watch,
        })),
      },
    ],
  });
}

/**
 * A descriptor has no maps: a map is a repeated field of a nested message with `key` and `value`.
 * And each `optional` field is the only member of a oneof of its own.
 */
function describeMessage({ name, fields }: ProtoMessage): object {
  const maps = fields.filter(({ label }) => label === "map");
  const optional = fields.filter(({ label }) => label === "optional");
  const entryName = (key: string): string => `${key[0]!.toUpperCase()}${key.slice(1)}Entry`;

  return {
    name,
    field: fields.map((protoField) => {
      const isMap = protoField.label === "map";
      const typeName = isMap ? { typeName: fullName(`${name}.${entryName(protoField.name)}`) } : {};
      const type = isMap ? { type: MESSAGE, ...typeName } : describeType(protoField);
      const label = isMap || protoField.label === "repeated" ? REPEATED : OPTIONAL;
      const descriptor = {
        name: protoField.name,
        jsonName: protoField.name,
        number: protoField.number,
        label,
        ...type,
      };
      if (protoField.label !== "optional") return descriptor;
      return { ...descriptor, oneofIndex: optional.indexOf(protoField), proto3Optional: true };
    }),
    nestedType: maps.map((mapField) => ({
      name: entryName(mapField.name),
      field: [
        { name: "key", jsonName: "key", number: 1, label: OPTIONAL, type: TYPES.string },
        { name: "value", jsonName: "value", number: 2, label: OPTIONAL, ...describeType(mapField) },
      ],
      options: { mapEntry: true },
    })),
    oneofDecl: optional.map((optionalField) => ({ name: `_${optionalField.name}` })),
  };
}

function describeType({ type }: ProtoField): { readonly type: number; readonly typeName?: string } {
  if (typeof type === "string") return { type: TYPES[type] };
  return { type: MESSAGE, typeName: fullName(type.name) };
}

/** grpc/health/v1/health.proto, as far as it is served. */
export function encodeHealthDescriptor(): Buffer {
  const healthName = (name: string): string => `.grpc.health.v1.${name}`;
  const firstField = { number: 1, label: OPTIONAL };
  const statuses = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
  const statusType = healthName("HealthCheckResponse.ServingStatus");

  return encodeMessage(file, {
    name: "grpc/health/v1/health.proto",
    package: "grpc.health.v1",
    syntax: "proto3",
    messageType: [
      {
        name: "HealthCheckRequest",
        field: [{ ...firstField, name: "service", jsonName: "service", type: TYPES.string }],
      },
      {
        name: "HealthCheckResponse",
        field: [
          { ...firstField, name: "status", jsonName: "status", type: ENUM, typeName: statusType },
        ],
        enumType: [
          { name: "ServingStatus", value: statuses.map((name, number) => ({ name, number })) },
        ],
      },
    ],
    service: [
      {
        name: "Health",
        method: ["Check", "Watch"].map((name) => ({
          name,
          inputType: healthName("HealthCheckRequest"),
          outputType: healthName("HealthCheckResponse"),
          serverStreaming: name === "Watch",
        })),
      },
    ],
  });
}
