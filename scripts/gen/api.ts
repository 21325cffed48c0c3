// SPDX-License-Identifier: Apache-2.0
/**
 * The table and the types of the API's operations, for src/base/common/api.ts. The types are written
 * out, because commands lie below the routes and may not import them.
 */
import { openApiDocument } from "../../src/app/api/openapi.ts";

/** The parts of JSON Schema that zod writes for our documents. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly items?: Schema;
  readonly prefixItems?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly default?: unknown;
}

type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required: boolean;
  readonly schema: Schema;
}

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

const HEAD = `// SPDX-License-Identifier: Apache-2.0
// Generated from the routes of the API by scripts/gen.ts. Not edited.
`;

export function files(): Record<string, string> {
  const { paths, components } = openApiDocument() as {
    paths: Record<string, Record<string, Operation>>;
    components: { schemas: Record<string, Schema> };
  };
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, method, path })),
  );

  const rows = operations.map(
    ({ operationId, method, path }) => `  ${operationId}: ["${method.toUpperCase()}", "${path}"],\n`,
  );
  const signatures = operations.map(
    (operation) => `  ${operation.operationId}: ${writeSignature(operation)};\n`,
  );
  const documents = Object.entries(components.schemas).map(
    ([name, schema]) => `  ${name}: ${writeType(schema)};\n`,
  );
  return {
    "src/base/common/gen/api-paths.ts": `${HEAD}\nexport const apiPaths = {\n${rows.join("")}} as const;\n`,
    "src/base/common/gen/api-types.ts": `${HEAD}\nexport interface Operations {\n${signatures.join("")}}\n\nexport interface Documents {\n${documents.join("")}}\n`,
  };
}

function writeSignature({ parameters = [], requestBody, responses }: Operation): string {
  const inPath = parameters.filter((parameter) => parameter.in === "path");
  const inQuery = parameters.filter((parameter) => parameter.in === "query");
  const params = inPath.map(({ name }) => writeField(name, true, "string | number"));
  const query = inQuery.map((row) => writeField(row.name, row.required, writeQueryType(row)));
  const takesTag = parameters.some(({ name }) => name === "If-Match");
const needsQuery = inQuery.some(({ required }) => required);

  // `never` refuses a part that the operation does not have, also if it comes from a variable.
  const input = [
    writeField("params", params.length > 0, params.length > 0 ? writeObject(params) : "never"),
    writeField("query", needsQuery, query.length > 0 ? writeObject(query) : "never"),
    writeField("body", requestBody?.required === true, writeContent(requestBody?.content)),
 writeField("ifMatch", false, takesTag ? "string" : "never"),
  ];
  const replies = Object.entries(responses)
    .filter(([status]) => status.startsWith("2"))
    .map(([, { content }]) => writeContent(content));
  return `{ input: ${writeObject(input)}; reply: ${writeUnion(replies)} }`;
}

/** `false` is not sent, so only a flag that is off by default can be a boolean. */
function writeQueryType({ schema }: Parameter): string {
  const isFlag = schema.enum?.toSorted().join() === "false,true" && schema.default !== "true";
  return isFlag ? "boolean" : writeType(schema);
}

/** The first media type is the one that we ask for: JSON, if there is a choice. */
function writeContent(content: Content = {}): string {
  const [first] = Object.values(content);
  if (first === undefined) return "never";
  return first.schema === undefined ? "Uint8Array" : writeType(first.schema);
}

function writeType(schema: Schema): string {
  const { $ref, type, items = {}, prefixItems, anyOf = schema.oneOf } = schema;
  if ($ref !== undefined) return `Documents["${$ref.split("/").at(-1)}"]`;
  if ("const" in schema) return JSON.stringify(schema.const);
  if (schema.enum !== undefined) return writeUnion(schema.enum.map((word) => JSON.stringify(word)));
  if (anyOf !== undefined) return writeUnion(anyOf.map(writeType));
  if (typeof type === "object")
    return writeUnion(type.map((name) => writeType({ ...schema, type: name })));

  if (prefixItems !== undefined) return `readonly [${prefixItems.map(writeType).join(", ")}]`;
  if (type === "array") return `ReadonlyArray<${writeType(items)}>`;
  if (type === "object") return writeObjectType(schema);
  return type === "integer" ? "number" : (type ?? "unknown");
}

/** A document may have more fields than it names. Its type has not, so that a misspelt one fails. */
function writeObjectType({ properties, required = [], additionalProperties }: Schema): string {
  const fields = Object.entries(properties ?? {}).map(([name, field]) =>
    writeField(name, required.includes(name), writeType(field)),
  );
  if (fields.length > 0) return writeObject(fields);
  const values = typeof additionalProperties === "object" ? additionalProperties : {};
  return `{ readonly [key: string]: ${writeType(values)} }`;
}

function writeField(name: string, isRequired: boolean, type: string): string {
  const key = /^[a-z]\w*$/i.test(name) ? name : JSON.stringify(name);
  return `readonly ${key}${isRequired ? "" : "?"}: ${type}`;
}

const writeObject = (fields: readonly string[]): string => `{ ${fields.join("; ")} }`;

const writeUnion = (types: readonly string[]): string => [...new Set(types)].join(" | ") || "never";
