SELECT /* console */ category, name, reset_val AS value, boot_val AS default, unit, short_desc AS description
FROM pg_settings WHERE category <> 'Compatibility' ORDER BY category, lower(name)
