/**
 * Lists the declarations of the client package from its syntax tree, because types have no values.
 */
import { fromRoot, sourceFiles } from "./source_files.ts";

type Node = Deno.lint.Node;

/**
 * Returns one item for each export, field, method and parameter of the client, with its type. Works
 * only under `deno test`, which provides the linter's parser.
 */
export async function clientSurface(): Promise<string[][]> {
  const entry = await Deno.readTextFile(fromRoot("client/mod.ts"));
  const files = (await sourceFiles(["client"])).filter((file) =>
    file === "client/mod.ts" || entry.includes(`* from "./${file.slice("client/".length)}"`)
  );
  const found: string[][] = [];
  for (const file of files) {
    const create = ({ sourceCode }: Deno.lint.RuleContext): Deno.lint.LintVisitor => ({
      ExportNamedDeclaration({ declaration }) {
        if (declaration) found.push(...exported(declaration, sourceCode));
      },
    });
    const text = await Deno.readTextFile(fromRoot(file));
    Deno.lint.runPlugin({ name: "surface", rules: { exports: { create } } }, file, text);
  }
  return found;
}

/** Returns a row for each name that a declaration exports: the name, then its items. */
function exported(declaration: Node, source: Deno.lint.SourceCode): string[][] {
  const textOf = (node: Node): string => source.getText(node).replace(/\breadonly |\s/g, "");

  const typed = (path: string, type: Node | undefined): string[] => {
    if (type?.type === "TSTypeAnnotation") return typed(path, type.typeAnnotation);
    if (type?.type === "TSUnionType") return type.types.flatMap((one) => typed(path, one));
    if (type?.type !== "TSTypeLiteral") return [type ? `${path}:${textOf(type)}` : path];
    return type.members.flatMap((one) => member(`${path}.`, one));
  };

  const callable = (
    path: string,
    params: readonly Deno.lint.Parameter[],
    result: Node | undefined,
  ): string[] => {
    const required = params.filter((one) => one.type === "Identifier" && !one.optional).length;
    return [
      ...params.flatMap((one, index) => {
        const name = one.type === "AssignmentPattern" ? one.left : one;
        return typed(`${path}#${index + 1}`, (name as Deno.lint.Identifier).typeAnnotation);
      }),
      ...Array.from({ length: params.length - required + 1 }, (_, n) => `${path}/${required + n}`),
      ...(result ? typed(`${path}()`, result) : []),
    ];
  };

  const member = (prefix: string, node: Node | Deno.lint.AccessorProperty): string[] => {
    if (node.type === "TSIndexSignature") return [`${prefix}*`];
    if (!("key" in node) || node.key.type === "PrivateIdentifier") return [];
    const path = prefix + textOf(node.key);
    if (node.type === "MethodDefinition") {
      return callable(path, node.value.params, node.value.returnType);
    }
    const { optional, typeAnnotation } = node as Deno.lint.TSPropertySignature;
    return typed(optional ? `${path}?` : path, typeAnnotation);
  };

  switch (declaration.type) {
    case "ClassDeclaration":
    case "TSInterfaceDeclaration":
      return [[textOf(declaration.id!), ...declaration.body.body.flatMap((n) => member("", n))]];
    case "TSTypeAliasDeclaration":
      return [[textOf(declaration.id), ...typed("type", declaration.typeAnnotation)]];
    case "FunctionDeclaration": {
      const { id, params, returnType } = declaration;
      return [[textOf(id!), ...callable("call", params, returnType)]];
    }
    case "VariableDeclaration":
      return declaration.declarations.map(({ id }) => [textOf(id), "value"]);
    default:
      throw new Error(`client_surface.ts cannot list a ${declaration.type}`);
  }
}
