import { hasCheckedSettings, uncheckedLabels } from "../../model/access/checked_labels.ts";
import { withFirstSpellings } from "../../model/labels/label_table.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";

/**
 * The task as its node gets it, with the first spelling of each label. A node reads no other for
 * host access. Returns `task` itself if no label needs that.
 */
export function withLabelsForNode(view: View, task: Task): Task {
  const { Spec, ServiceAnnotations: service } = task;
  const isChecked = (name: string) =>
    !uncheckedLabels({ TaskTemplate: Spec }, view.get("service", task.ServiceID ?? "") ?? {})
      .includes(name);
  const container = Spec.ContainerSpec;
  const own = container?.Labels && withFirstSpellings(container.Labels, isChecked);
  const Labels = service?.Labels && withFirstSpellings(service.Labels);
  let result = task;
  if (own && own !== container.Labels) {
    result = { ...result, Spec: { ...Spec, ContainerSpec: { ...container, Labels: own } } };
  }
  if (Labels && Labels !== service.Labels) {
    result = { ...result, ServiceAnnotations: { ...service, Labels } };
  }
  const checked = view.get("service", task.ServiceID ?? "");
  if (checked?.CheckedLabels && hasCheckedSettings({ TaskTemplate: Spec }, checked)) {
    result = { ...result, SettingsChecked: true };
  }
  return result;
}
