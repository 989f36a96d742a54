/** Asks the TypeScript compiler for the types of the public routes. */
import ts from "typescript";
import { fileURLToPath } from "node:url";

/** The part of JSON Schema that the routes need. */
export interface Schema {
  type?: string;
  enum?: unknown[];
  anyOf?: Schema[];
  items?: Schema;
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema;
}

export interface RouteTypes {
  readonly query: Record<string, Schema>;
  readonly answer: Schema;
}

const pathOf = (specifier: string) => fileURLToPath(import.meta.resolve(specifier));
const partsOf = (type: ts.Type) => type.isUnion() ? type.types : [type];

/** A union of objects becomes one object, so that a client can read each field directly. */
function union(all: Schema[]): Schema {
  if (all.length > 1 && all.every((one) => one.properties)) {
    const names = [...new Set(all.flatMap((one) => Object.keys(one.properties!)))].sort();
    const merged = (name: string) => union(all.flatMap((one) => one.properties![name] ?? []));
    return {
      type: "object",
      properties: Object.fromEntries(names.map((name) => [name, merged(name)])),
      required: names.filter((name) => all.every((one) => one.required!.includes(name))),
    };
  }
  const values = [...new Set(all.flatMap((one) => one.enum ?? []))].sort();
  const rest = [...new Set(all.filter((one) => !one.enum).map((one) => JSON.stringify(one)))];
  const anyOf: Schema[] = rest.sort().map((text) => JSON.parse(text));
  if (values.join() === "false,true") anyOf.push({ type: "boolean" });
  else if (values.length > 0) anyOf.push({ enum: values });
  return anyOf.length > 1 ? { anyOf } : anyOf[0] ?? {};
}

/** The schema of a value of this type after `JSON.stringify`. */
function schemaOf(checker: ts.TypeChecker, whole: ts.Type): Schema {
  const { Undefined, Never, Any, Unknown, Null, BooleanLiteral, StringLike, NumberLike } =
    ts.TypeFlags;
  const isAbsent = (type: ts.Type) => (type.flags & (Undefined | Never)) !== 0;
  return union(
    partsOf(whole).filter((type) => !isAbsent(type)).map((type): Schema => {
      if (type.flags & (Any | Unknown)) return {};
      if (type.flags & Null) return { type: "null" };
      if (type.flags & BooleanLiteral) return { enum: [checker.typeToString(type) === "true"] };
      if (type.isLiteral()) return { enum: [type.value] };
      if (type.flags & StringLike) return { type: "string" };
      if (type.flags & NumberLike) return { type: "number" };
      if (checker.isArrayLikeType(type)) {
        return { type: "array", items: schemaOf(checker, type.getNumberIndexType()!) };
      }
      const values = type.getStringIndexType();
      if (values) {
        return { type: "object", additionalProperties: schemaOf(checker, values) };
      }
      const fields = type.getProperties().map((one) =>
        [one.name, checker.getTypeOfSymbol(one)] as const
      )
        .filter(([, field]) => !partsOf(field).every(isAbsent)).sort(([a], [b]) => a < b ? -1 : 1);
      return {
        type: "object",
        properties: Object.fromEntries(
          fields.map(([name, field]) => [name, schemaOf(checker, field)]),
        ),
        required: fields.filter(([, field]) => !partsOf(field).some(isAbsent)).map(([name]) =>
          name
        ),
      };
    }),
  );
}

function callsOf(name: string, files: readonly ts.SourceFile[]): ts.CallExpression[] {
  const calls: ts.CallExpression[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) && node.expression.getText() === name) calls.push(node);
    ts.forEachChild(node, visit);
  };
  files.filter(({ text }) => text.includes(`${name}(`)).forEach(visit);
  return calls;
}

/** The types of each public route, by method and path. */
export function routeTypes(): Map<string, RouteTypes> {
  const roots = ["api/routes/fleet_routes", "wiring/features"];
  const program = ts.createProgram(roots.map((root) => pathOf(`../../src/${root}.ts`)), {
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
    paths: {
      "@/*": [`${pathOf("@/")}*`],
      hono: [pathOf("hono").replace(/index\.js$/, "types/index.d.ts")],
      valibot: [pathOf("valibot").replace(/\.mjs$/, ".d.mts")],
    },
  });
  const checker = program.getTypeChecker();
  const files = program.getSourceFiles().filter((file) => !file.isDeclarationFile);
  const result = (type: ts.Type) => type.getCallSignatures()[0]!.getReturnType();
  const field = (type: ts.Type, name: string) => {
    const symbol = type.getProperty(name);
    return symbol && checker.getTypeOfSymbol(symbol);
  };

  function typesOf(declared: ts.Type): RouteTypes {
    const parameters = (field(declared, "query")?.getProperties() ?? [])
      .map((one) => ({ name: one.name, type: result(checker.getTypeOfSymbol(one)) }));
    return {
      query: Object.fromEntries(
        parameters.map(({ name, type }) => [name, schemaOf(checker, type)]),
      ),
      answer: schemaOf(checker, result(field(declared, "project")!)),
    };
  }

  return new Map(
    callsOf("publicRoute", files).map(({ arguments: [request, , declaration] }) => [
      (request as ts.StringLiteral).text,
      typesOf(checker.getTypeAtLocation(declaration!)),
    ]),
  );
}
