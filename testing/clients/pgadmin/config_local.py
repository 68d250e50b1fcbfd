"""pgAdmin as on a desktop, with all its files in one folder and no look for updates."""

import os

SERVER_MODE = False
MASTER_PASSWORD_REQUIRED = False
USE_OS_SECRET_STORAGE = False
UPGRADE_CHECK_ENABLED = False
DATA_DIR = os.path.abspath("home")
