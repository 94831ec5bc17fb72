from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def course_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A site with all labs and without a course code."""
    from replication.addons.browser.catalogue import make_catalogue
    from replication.addons.browser.packages import fetch_packages
    from replication.addons.browser.site import write_course
    from replication.lab.definition.courses import built_in_course

    folder = tmp_path_factory.mktemp("host") / "course"
    course = built_in_course()
    page = write_course(folder, fetch_packages(), course, make_catalogue(course, ()))
    page.rename(folder / "index.html")
    return folder
