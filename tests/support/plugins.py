"""Loads the installed pytest plugins that the tests need, or says which package is missing.

pytest's autoloading is off, because it rewrites the assertions in every module of a plugin's
package. For our own plugin, that is all of ``replication``.
"""

from tests.support.dependencies import exit_if_missing

exit_if_missing()

pytest_plugins = ["hypothesis.extra.pytestplugin", "replication.pytest_plugin", "xdist.plugin"]
