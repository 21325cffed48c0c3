// SPDX-License-Identifier: Apache-2.0
/**
 * One route on the page for trying the API: its description, a form that sends it, and the raw
 * reply.
 */
import { useState } from "preact/hooks";
import { apiPathToUrl } from "../data/client.ts";
import { fetchWithSession } from "../data/link-session.ts";
import { Field, Form, type Values } from "../parts/form.tsx";
import { Badge, Marked } from "../parts/values.tsx";

interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly enum?: readonly string[];
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required: boolean;
  readonly description?: string;
  readonly schema: Schema;
}

export interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly tags: readonly string[];
  /** The scopes of the scheme `token` name the role that the route needs. */
  readonly security: readonly Readonly<Record<string, readonly string[]>>[];
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: {
    readonly content: Readonly<Record<string, { readonly schema: Schema }>>;
  };
  readonly responses: Readonly<Record<string, { readonly description: string }>>;
}

export interface Route extends Operation {
  readonly method: string;
  readonly path: string;
}

const JSON_MEDIA = "application/json";

export function Request({ route, isAllowed }: { route: Route; isAllowed: boolean }) {
  const { operationId, method, path, summary, security, responses } = route;
  // The form is built only when the route is first opened, and then stays.
  const [wasOpened, setOpened] = useState(false);
  const role = security.flatMap(({ token = [] }) => token).join();
  const replies = Object.entries(responses).filter(([status]) => status !== "default");
  return (
    <details id={operationId} class="request" onToggle={() => setOpened(true)}>
      <summary>
        <Badge tone={method === "GET" ? "" : "warn"}>{method}</Badge> <code>{path}</code>{" "}
        <span class="soft">
          <Marked text={summary} />
        </span>
      </summary>
      {wasOpened && (
        <div class="stack">
          <p>
            Role: {role}.{" "}
            {!isAllowed && "Your token may not send this request, or this server is a follower."}
          </p>
          {isAllowed && <Trial route={route} />}
          <ul class="soft">
            {replies.map(([status, { description }]) => (
              <li key={status}>
                {status}: <Marked text={description} />
              </li>
            ))}
          </ul>
        </div>
      )}
    </details>
  );
}

function Trial({ route }: { route: Route }) {
  const [reply, setReply] = useState("");
  const body = route.requestBody?.content[JSON_MEDIA]?.schema;
  const sample = body && JSON.stringify(buildSample(body), null, 2);
  return (
    <>
      <Form submit="Send" onSubmit={async (values) => setReply(await sendRequest(route, values))}>
        {route.parameters?.map(({ name, required, description = "", schema }) => (
          <Field
            key={name}
            label={name}
            name={name}
            isRequired={required}
            hint={<Marked text={description} />}
            placeholder={String(schema.default ?? "")}
            choices={schema.enum && (required ? schema.enum : ["", ...schema.enum])}
          />
        ))}
        {sample && (
          <Field label="Body" name="body" initial={sample} rows={sample.split("\n").length} />
        )}
        {body && (
          <ul class="hint">
            {Object.entries(body.properties ?? {}).map(([key, { description = "" }]) => (
              <li key={key}>
                <code>{key}</code> <Marked text={description} />
              </li>
            ))}
          </ul>
        )}
      </Form>
      <div role="status">{reply !== "" && <pre>{reply}</pre>}</div>
    </>
  );
}

function buildSample({ type, properties = {}, items, default: defaultValue }: Schema): unknown {
  if (defaultValue !== undefined) return defaultValue;
  if (type === "array") return [buildSample(items!)];
  if (type === "integer" || type === "number") return 0;
  if (type !== "object") return "";
  return Object.fromEntries(
    Object.entries(properties).map(([key, property]) => [key, buildSample(property)]),
  );
}

/** Resolves with the request and its reply as text, whatever the status. */
async function sendRequest(
  { method, path, parameters = [] }: Route,
  values: Values,
): Promise<string> {
  const { body = null } = values;
  const query = new URLSearchParams();
  const headers = new Headers(body === null ? {} : { "content-type": JSON_MEDIA });
  let target = path;
  for (const { name, in: where } of parameters) {
    const value = values[name] ?? "";
    if (where === "path") target = target.replace(`{${name}}`, encodeURIComponent(value));
    else if (value === "") continue;
    else if (where === "header") headers.set(name, value);
    else query.set(name, value);
  }

  const url = query.size === 0 ? target : `${target}?${query}`;
  const reply = await fetchWithSession(apiPathToUrl(url), { method, headers, body });
  const headerLines = ["etag", "link"].flatMap((name) => {
    const value = reply.headers.get(name);
    return value === null ? [] : [`${name}: ${value}`];
  });
  const head = [`${method} ${url}`, "", `${reply.status} ${reply.statusText}`, ...headerLines];
  return [...head, "", await reply.text()].join("\n");
}
