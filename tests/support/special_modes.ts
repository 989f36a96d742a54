/** Fills the current folder with files that have setgid, setuid and sticky bits. */
export const FILL_WITH_MODES =
  `mkdir -m 2775 shared; mkdir -m 1777 tmp; echo rows >shared/table; echo true >tool
chown -R 1000:1000 shared; chmod 4755 tool; chmod 2755 .`;

/** Prints the modes, owners and content of such a folder. */
export const LIST_WITH_MODES = `find . -printf '%m %U:%G %p\\n' | sort; cat shared/table`;
